// pubsub PORT NAME COMMAND [ARG]...
//
// Baseline for waiting: a minimal lock with Pub/Sub handoff. If SET NX fails, subscribes, retries,
// and retries again after each message. The holder deletes the key and notifies all waiters. There
// are no timeouts, fairness or renewal: if the holder dies, the waiters block forever.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

extern char** environ;

static int connect_to(const char* port) {
  struct sockaddr_in address = {.sin_family = AF_INET,
                                .sin_port = htons((unsigned short)atoi(port)),
                                .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  const int on = 1;
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  if (connect(fd, (struct sockaddr*)&address, sizeof address) != 0) {
    perror("pubsub: connect");
    exit(69);
  }
  return fd;
}

// Sends an inline command and returns the first byte of the reply.
static char send_command(int fd, const char* format, const char* name) {
  char buffer[2048];
  const int length = snprintf(buffer, sizeof buffer, format, name, name);
  if (send(fd, buffer, (size_t)length, MSG_NOSIGNAL) != length ||
      recv(fd, buffer, sizeof buffer, 0) <= 0) {
    exit(69);
  }
  return buffer[0];
}

static int run(char** command) {
  pid_t pid = 0;
  int status = 0;
  if (posix_spawnp(&pid, command[0], NULL, NULL, command, environ) != 0) return 127;
  if (waitpid(pid, &status, 0) != pid) return 71;
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int main(int argc, char** argv) {
  if (argc < 4 || strlen(argv[2]) > 100) return 64;
  static const char set[] = "SET %s 1 NX PX 60000\r\n";
  const int fd = connect_to(argv[1]);
  int messages = -1;
  char notification[4096];
  while (send_command(fd, set, argv[2]) != '+') {
    if (messages < 0) {
      messages = connect_to(argv[1]);
      send_command(messages, "SUBSCRIBE %s\r\n", argv[2]);
    } else if (recv(messages, notification, sizeof notification, 0) <= 0) {
      return 69;
    }
  }
  const int status = run(argv + 3);
  send_command(
      fd, "EVAL \"redis.call('DEL', KEYS[1]) return redis.call('PUBLISH', KEYS[1], 1)\" 1 %s\r\n",
      argv[2]);
  return status;
}
