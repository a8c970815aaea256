# Used by scripts/lib/package to build the rpm from a staged installation tree.
Name:     redlock-run
Version:  %{pkg_version}
Release:  %{pkg_revision}
Summary:  Run a command under a lock kept in Redis
License:  MIT AND BSD-3-Clause AND Apache-2.0 AND LGPL-2.1-or-later AND GPL-3.0-or-later WITH GCC-exception-3.1
Packager: %{pkg_maintainer}
Provides: %{pkg_bundled}
# A static PIE needs no dynamic loader, but rpmbuild would require one.
AutoReq:  no

%description
redlock-run is flock(1) for more than one machine: of all the hosts that start
a command under the same lock name, only one runs it at a time. It renews its
lease while the command runs, and stops the command before another host can
acquire the lock.

The lock is stored on one Redis or Valkey server, a Sentinel deployment, a
Redis Cluster, or a majority of several independent servers.

%install
cp -a "%{pkg_tree}/." "%{buildroot}"

%files
%config(noreplace) /etc/redlock-run.conf
/usr/bin/redlock-run
/usr/lib/systemd/system/redlock-run@.service
/usr/lib/systemd/system/redlock-run@.timer
# Own these directories, because bash-completion and zsh may not be installed.
/usr/share/bash-completion
/usr/share/zsh
%doc /usr/share/doc/redlock-run
%license /usr/share/licenses/redlock-run
/usr/share/man/man1/redlock-run.1.gz
/usr/share/man/man7/redlock-run-*.7.gz

%changelog
* %{pkg_date} %{pkg_maintainer} - %{version}-%{release}
- See CHANGELOG.md.
