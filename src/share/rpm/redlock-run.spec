# What scripts/package makes the rpm from: a tree that is complete already.
Name:     redlock-run
Version:  %{its_version}
Release:  %{its_revision}
Summary:  Run a command under a lock kept in Redis
License:  MIT AND BSD-3-Clause AND Apache-2.0 AND LGPL-2.1-or-later AND GPL-3.0-or-later WITH GCC-exception-3.1
Packager: %{its_maintainer}
Provides: %{its_bundled}

%description
redlock-run is flock(1) for more than one machine: of all the hosts that start
a command under the same name, one runs it at a time. It renews its lease for
as long as the command runs, and stops the command before the lock can go to
another host.

The lock is kept on one Redis or Valkey server, behind Sentinels, in a Redis
Cluster, or on several independent servers of which a majority decides.

%install
cp -a "%{its_tree}/." "%{buildroot}"

%files
%config(noreplace) /etc/redlock-run.conf
/usr/bin/redlock-run
/usr/lib/systemd/system/redlock-run@.service
/usr/lib/systemd/system/redlock-run@.timer
# Without bash-completion and zsh, nobody else has these folders.
/usr/share/bash-completion
/usr/share/zsh
%doc /usr/share/doc/redlock-run
%license /usr/share/licenses/redlock-run
/usr/share/man/man1/redlock-run.1.gz
/usr/share/man/man7/redlock-run-*.7.gz

%changelog
* %{its_date} %{its_maintainer} - %{version}-%{release}
- See CHANGELOG.md.
