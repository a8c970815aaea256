// floor_tls PORT CA-FILE NAME COMMAND [ARG]...
//
// TLS baseline: like floor, with one server and plain OpenSSL. Verifies the server's certificate.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { kUsage = 64, kUnavailable = 69, kHeld = 75 };

extern char** environ;

static SSL* connect_to(const char* port, const char* ca_file) {
  struct sockaddr_in address = {.sin_family = AF_INET,
                                .sin_port = htons((unsigned short)atoi(port)),
                                .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  const int on = 1;
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  SSL_CTX* context = SSL_CTX_new(TLS_client_method());
  if (fd < 0 || connect(fd, (struct sockaddr*)&address, sizeof address) != 0 ||
      SSL_CTX_load_verify_file(context, ca_file) != 1) {
    exit(kUnavailable);
  }
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
  SSL* ssl = SSL_new(context);
  X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), "127.0.0.1");
  SSL_set_fd(ssl, fd);
  if (SSL_connect(ssl) != 1) exit(kUnavailable);
  return ssl;
}

// Sends `request` and returns the first byte of its one-line reply.
static char send_command(SSL* ssl, const char* request) {
  char reply[512];
  const int length = (int)strlen(request);
  if (SSL_write(ssl, request, length) != length || SSL_read(ssl, reply, sizeof reply) <= 0) {
    exit(kUnavailable);
  }
  return reply[0];
}

int main(int argc, char** argv) {
  if (argc < 5 || strlen(argv[3]) > 1024) {
    fputs("usage: floor_tls PORT CA-FILE NAME COMMAND [ARG]...\n", stderr);
    return kUsage;
  }
  unsigned long long random = 0;
  char token[17];
  char request[4096];
  if (getrandom(&random, sizeof random, 0) != sizeof random) return 71;
  snprintf(token, sizeof token, "%016llx", random);
  SSL* ssl = connect_to(argv[1], argv[2]);
  snprintf(request, sizeof request, "SET %s %s NX PX 30000\r\n", argv[3], token);
  if (send_command(ssl, request) != '+') return kHeld;

  pid_t pid = 0;
  int status = 0;
  if (posix_spawnp(&pid, argv[4], NULL, NULL, argv + 4, environ) != 0) return 127;
  if (waitpid(pid, &status, 0) != pid) return 71;

  snprintf(request, sizeof request,
           "EVAL \"if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) "
           "end return 0\" 1 %s %s\r\n",
           argv[3], token);
  send_command(ssl, request);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
