/*
 * Netlink sockets, ICMP sockets and TCP socket options for Node.js, which has no built-in support for them.
 *
 *   open(protocol, groups, buffer)  -> fd; buffer is the socket buffer size in bytes, or 0 for the default
 *   port(fd)                        -> the port ID that the kernel assigned
 *   send(fd, bytes)                 -> the number of bytes sent
 *   recv(fd, bytes)                 -> the length of one datagram; -EAGAIN if none, -EMSGSIZE if too long
 *   poll(fd, callback, forWriting)  -> 0; calls callback(status) when the socket is ready or has an error
 *   close(fd)                       -> 0; also stops polling
 *   openIcmp(flags, addresses)      -> fd of a connected socket; addresses holds the source, then the target
 *   recvIcmp(fd, bytes)             -> the length of an error header and one packet; -EAGAIN if none
 *   receivedAgo(fd)                 -> microseconds since the packet that was last read arrived
 *   openTcp(port, addresses, bpf)   -> fd of a socket that is connecting; bpf is a classic socket filter
 *   segmentsReceived(fd)            -> the number of TCP segments that have passed the filter
 *
 * Every call returns a negative errno on failure. Messages are encoded and parsed in TypeScript.
 * All symbols resolve against the node process, so one binary works with Node.js 20 and later.
 * Use it only on the main thread: sockets are not closed when a worker exits.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <linux/filter.h>
#include <linux/netlink.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <node_api.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>
#include <uv.h>

/* Older libc headers lack these constants. */
#ifndef NETLINK_GET_STRICT_CHK
#define NETLINK_GET_STRICT_CHK 12
#endif
#ifndef SOL_NETLINK
#define SOL_NETLINK 270
#endif

/* A polled socket. Allocated by poll(), and freed when libuv has closed the handle. */
struct watch {
  uv_poll_t handle;
  int fd;
  int events;
  int closing;
  napi_env env;
  napi_ref callback;
  napi_async_context context;
  struct watch *next;
};

static struct watch *watches;

static napi_value number(napi_env env, int64_t value) {
  napi_value result = NULL;
  napi_create_int64(env, value, &result);
  return result;
}

/* Reads up to three arguments as 32-bit numbers. A missing or non-numeric argument reads as 0. */
static void read_numbers(napi_env env, napi_callback_info info, size_t count, uint32_t out[3]) {
  napi_value values[3] = {NULL, NULL, NULL};
  size_t given = 3;
  napi_get_cb_info(env, info, &given, values, NULL, NULL);
  for (size_t i = 0; i < count; i++) {
    out[i] = 0;
    if (i < given) napi_get_value_uint32(env, values[i], &out[i]);
  }
}

/* Returns 0 if the value is not a Uint8Array. */
static int read_array(napi_env env, napi_value value, void **data, size_t *length) {
  napi_typedarray_type type;
  bool is_array = false;
  if (napi_is_typedarray(env, value, &is_array) != napi_ok || !is_array) return 0;
  if (napi_get_typedarray_info(env, value, &type, length, data, NULL, NULL) != napi_ok) return 0;
  return type == napi_uint8_array;
}

/* Reads (fd, bytes). Returns 0 if the second argument is not a Uint8Array. */
static int read_bytes(napi_env env, napi_callback_info info, int *fd, void **data, size_t *length) {
  napi_value values[2] = {NULL, NULL};
  size_t given = 2;
  int32_t number_given = -1;
  napi_get_cb_info(env, info, &given, values, NULL, NULL);
  if (given < 2) return 0;
  napi_get_value_int32(env, values[0], &number_given);
  *fd = number_given;
  return read_array(env, values[1], data, length);
}

static napi_value open_socket(napi_env env, napi_callback_info info) {
  uint32_t in[3];
  read_numbers(env, info, 3, in);
  int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, (int)in[0]);
  if (fd < 0) return number(env, -errno);

  int on = 1;
  int size = (int)in[2];
  /* Older kernels lack some of these options. Callers cope with errors without text and unfiltered dumps. */
  setsockopt(fd, SOL_NETLINK, NETLINK_EXT_ACK, &on, sizeof on);
  setsockopt(fd, SOL_NETLINK, NETLINK_CAP_ACK, &on, sizeof on);
  setsockopt(fd, SOL_NETLINK, NETLINK_GET_STRICT_CHK, &on, sizeof on);
  if (size > 0 && setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &size, sizeof size) < 0) {
    setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof size);
  }
  if (size > 0 && setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof size) < 0) {
    setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof size);
  }

  struct sockaddr_nl address = {.nl_family = AF_NETLINK, .nl_groups = in[1]};
  if (bind(fd, (struct sockaddr *)&address, sizeof address) < 0) {
    int error = errno;
    close(fd);
    return number(env, -error);
  }
  return number(env, fd);
}

static napi_value port_of_socket(napi_env env, napi_callback_info info) {
  uint32_t in[3];
  read_numbers(env, info, 1, in);
  struct sockaddr_nl address = {0};
  socklen_t length = sizeof address;
  if (getsockname((int)in[0], (struct sockaddr *)&address, &length) < 0) return number(env, -errno);
  return number(env, address.nl_pid);
}

static napi_value send_bytes(napi_env env, napi_callback_info info) {
  int fd;
  void *data;
  size_t length;
  if (!read_bytes(env, info, &fd, &data, &length)) return number(env, -EINVAL);
  /* A netlink socket that is not connected sends to the kernel. */
  ssize_t sent = send(fd, data, length, 0);
  return number(env, sent < 0 ? -errno : sent);
}

static napi_value receive_bytes(napi_env env, napi_callback_info info) {
  int fd;
  void *data;
  size_t length;
  if (!read_bytes(env, info, &fd, &data, &length)) return number(env, -EINVAL);
  for (;;) {
    struct sockaddr_nl sender = {0};
    socklen_t sender_length = sizeof sender;
    ssize_t got = recvfrom(fd, data, length, MSG_TRUNC, (struct sockaddr *)&sender, &sender_length);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return number(env, -errno);
    /* Any process can send to this port ID. Accept only messages from the kernel, which is port 0. */
    if (sender.nl_pid != 0) continue;
    return number(env, (size_t)got > length ? -EMSGSIZE : got);
  }
}

enum { ICMP_RAW = 1, ICMP_DONT_FRAGMENT = 2 };

/* Calls bind or connect with an address of 4 or 16 bytes. */
static int use_address(int fd, const uint8_t *bytes, size_t size, int port, int is_target) {
  struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
  struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
  if (size == 4) memcpy(&v4.sin_addr, bytes, 4);
  else memcpy(&v6.sin6_addr, bytes, 16);
  struct sockaddr *address = size == 4 ? (struct sockaddr *)&v4 : (struct sockaddr *)&v6;
  socklen_t length = size == 4 ? sizeof v4 : sizeof v6;
  return is_target ? connect(fd, address, length) : bind(fd, address, length);
}

static int set_option(int fd, int level, int name, int value) {
  return setsockopt(fd, level, name, &value, sizeof value);
}

/* Queues ICMP errors, and reports the TTL of each packet. */
static int report_errors(int fd, int is_v4) {
  int level = is_v4 ? IPPROTO_IP : IPPROTO_IPV6;
  if (set_option(fd, level, is_v4 ? IP_RECVERR : IPV6_RECVERR, 1) < 0) return -1;
  return set_option(fd, level, is_v4 ? IP_RECVTTL : IPV6_RECVHOPLIMIT, 1);
}

/* PMTUDISC_PROBE sets don't-fragment but ignores the cached path MTU, so the packet tests the path itself. */
static int set_icmp_options(int fd, int is_v4, int dont_fragment) {
  if (report_errors(fd, is_v4) < 0) return -1;
  if (is_v4) return set_option(fd, IPPROTO_IP, IP_MTU_DISCOVER, dont_fragment ? IP_PMTUDISC_PROBE : IP_PMTUDISC_DONT);
  if (!dont_fragment) return 0;
  if (set_option(fd, IPPROTO_IPV6, IPV6_DONTFRAG, 1) < 0) return -1;
  return set_option(fd, IPPROTO_IPV6, IPV6_MTU_DISCOVER, IPV6_PMTUDISC_PROBE);
}

static napi_value open_icmp(napi_env env, napi_callback_info info) {
  int flags;
  void *data;
  size_t length;
  if (!read_bytes(env, info, &flags, &data, &length) || (length != 8 && length != 32)) return number(env, -EINVAL);
  const uint8_t *addresses = data;
  size_t size = length / 2;
  int type = (flags & ICMP_RAW ? SOCK_RAW : SOCK_DGRAM) | SOCK_CLOEXEC | SOCK_NONBLOCK;
  int fd = size == 4 ? socket(AF_INET, type, IPPROTO_ICMP) : socket(AF_INET6, type, IPPROTO_ICMPV6);
  if (fd < 0) return number(env, -errno);
  if (set_icmp_options(fd, size == 4, flags & ICMP_DONT_FRAGMENT) < 0 || use_address(fd, addresses, size, 0, 0) < 0 ||
      use_address(fd, addresses + size, size, 0, 1) < 0) {
    int error = errno;
    close(fd);
    return number(env, -error);
  }
  return number(env, fd);
}

static napi_value open_tcp(napi_env env, napi_callback_info info) {
  napi_value values[3] = {NULL, NULL, NULL};
  size_t given = 3, length, program_length;
  int port;
  void *data, *program;
  napi_get_cb_info(env, info, &given, values, NULL, NULL);
  if (!read_bytes(env, info, &port, &data, &length) || (length != 8 && length != 32)) return number(env, -EINVAL);
  if (!read_array(env, values[2], &program, &program_length)) return number(env, -EINVAL);
  const uint8_t *addresses = data;
  size_t size = length / 2;
  struct sock_fprog filter = {.len = program_length / sizeof(struct sock_filter), .filter = program};
  int fd = socket(size == 4 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return number(env, -errno);
  if (report_errors(fd, size == 4) < 0 || setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter) < 0 ||
      use_address(fd, addresses, size, 0, 0) < 0 ||
      (use_address(fd, addresses + size, size, port, 1) < 0 && errno != EINPROGRESS)) {
    int error = errno;
    close(fd);
    return number(env, -error);
  }
  return number(env, fd);
}

/* The position of tcpi_segs_in in the kernel's struct tcp_info, in 32-bit words. libc's struct ends before it. */
#define TCPI_SEGS_IN 35

static napi_value segments_received(napi_env env, napi_callback_info info) {
  uint32_t in[3];
  read_numbers(env, info, 1, in);
  uint32_t state[TCPI_SEGS_IN + 1] = {0};
  socklen_t length = sizeof state;
  if (getsockopt((int)in[0], IPPROTO_TCP, TCP_INFO, state, &length) < 0) return number(env, -errno);
  return number(env, state[TCPI_SEGS_IN]);
}

/*
 * Holds a struct sock_extended_err and the address of the error's sender, or zeros for a normal packet, and then
 * the packet's TTL as an int. See IP_RECVERR in ip(7).
 */
#define ERROR_HEADER 48
#define TTL_AT 44

/* Reads the error queue first. Long packets are truncated. */
static napi_value receive_icmp(napi_env env, napi_callback_info info) {
  int fd;
  void *data;
  size_t length;
  if (!read_bytes(env, info, &fd, &data, &length) || length < ERROR_HEADER) return number(env, -EINVAL);
  uint8_t *header = data;
  memset(header, 0, ERROR_HEADER);
  _Alignas(struct cmsghdr) char control[256];
  struct iovec packet = {.iov_base = header + ERROR_HEADER, .iov_len = length - ERROR_HEADER};
  struct msghdr message = {.msg_iov = &packet, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
  ssize_t got = recvmsg(fd, &message, MSG_ERRQUEUE);
  if (got < 0) got = recvmsg(fd, &message, 0);
  if (got < 0) return number(env, -errno);
  /* The socket asks for no other control messages than the TTL and the error. */
  for (struct cmsghdr *each = CMSG_FIRSTHDR(&message); each != NULL; each = CMSG_NXTHDR(&message, each)) {
    size_t size = each->cmsg_len - CMSG_LEN(0);
    if (size == sizeof(int)) memcpy(header + TTL_AT, CMSG_DATA(each), size);
    else memcpy(header, CMSG_DATA(each), size < TTL_AT ? size : TTL_AT);
  }
  return number(env, ERROR_HEADER + got);
}

/* The first call makes the kernel stamp arriving packets. See SIOCGSTAMP in socket(7). */
static napi_value received_ago(napi_env env, napi_callback_info info) {
  uint32_t in[3];
  read_numbers(env, info, 1, in);
  struct timeval arrival, now;
  if (ioctl((int)in[0], SIOCGSTAMP, &arrival) < 0) return number(env, -errno);
  gettimeofday(&now, NULL);
  int64_t ago = ((int64_t)now.tv_sec - arrival.tv_sec) * 1000000 + (now.tv_usec - arrival.tv_usec);
  return number(env, ago < 0 ? 0 : ago);
}

static void on_ready(uv_poll_t *handle, int status, int events) {
  (void)events;
  struct watch *watch = handle->data;
  napi_env env = watch->env;
  napi_handle_scope scope;
  napi_value callback, receiver, argument;

  napi_open_handle_scope(env, &scope);
  napi_get_reference_value(env, watch->callback, &callback);
  napi_get_global(env, &receiver);
  argument = number(env, status);
  if (napi_make_callback(env, watch->context, receiver, callback, 1, &argument, NULL) == napi_pending_exception) {
    napi_value exception;
    napi_get_and_clear_last_exception(env, &exception);
    napi_fatal_exception(env, exception);
  }
  napi_close_handle_scope(env, scope);

  /* libuv stops the handle after POLLERR (a receive queue overflow). Restart it to keep receiving events. */
  if (status < 0 && !watch->closing) uv_poll_start(&watch->handle, watch->events, on_ready);
}

static napi_value poll_socket(napi_env env, napi_callback_info info) {
  napi_value values[3] = {NULL, NULL, NULL};
  size_t given = 3;
  int32_t fd = -1;
  bool for_writing = false;
  uv_loop_t *loop;
  napi_value name;
  napi_valuetype type = napi_undefined;
  napi_get_cb_info(env, info, &given, values, NULL, NULL);
  if (given < 2) return number(env, -EINVAL);
  napi_get_value_int32(env, values[0], &fd);
  napi_typeof(env, values[1], &type);
  napi_get_value_bool(env, values[2], &for_writing);
  if (type != napi_function || napi_get_uv_event_loop(env, &loop) != napi_ok) return number(env, -EINVAL);

  struct watch *watch = calloc(1, sizeof *watch);
  if (watch == NULL) return number(env, -ENOMEM);
  int error = uv_poll_init(loop, &watch->handle, fd);
  if (error < 0) {
    free(watch);
    return number(env, error);
  }
  watch->fd = fd;
  watch->events = for_writing ? UV_WRITABLE : UV_READABLE;
  watch->env = env;
  watch->handle.data = watch;
  napi_create_reference(env, values[1], 1, &watch->callback);
  napi_create_string_utf8(env, "netlink", NAPI_AUTO_LENGTH, &name);
  napi_async_init(env, NULL, name, &watch->context);
  watch->next = watches;
  watches = watch;
  /* An open socket must not keep the process alive. */
  uv_unref((uv_handle_t *)&watch->handle);
  return number(env, uv_poll_start(&watch->handle, watch->events, on_ready));
}

static void on_closed(uv_handle_t *handle) {
  struct watch *watch = handle->data;
  napi_handle_scope scope;
  napi_open_handle_scope(watch->env, &scope);
  napi_delete_reference(watch->env, watch->callback);
  napi_async_destroy(watch->env, watch->context);
  napi_close_handle_scope(watch->env, scope);
  free(watch);
}

static napi_value close_socket(napi_env env, napi_callback_info info) {
  uint32_t in[3];
  read_numbers(env, info, 1, in);
  for (struct watch **link = &watches; *link != NULL; link = &(*link)->next) {
    struct watch *watch = *link;
    if (watch->fd != (int)in[0]) continue;
    *link = watch->next;
    watch->closing = 1;
    uv_close((uv_handle_t *)&watch->handle, on_closed);
    break;
  }
  return number(env, close((int)in[0]) < 0 ? -errno : 0);
}

static void export_function(napi_env env, napi_value exports, const char *name, napi_callback function) {
  napi_value value;
  napi_create_function(env, name, NAPI_AUTO_LENGTH, function, NULL, &value);
  napi_set_named_property(env, exports, name, value);
}

NAPI_MODULE_INIT() {
  export_function(env, exports, "open", open_socket);
  export_function(env, exports, "port", port_of_socket);
  export_function(env, exports, "send", send_bytes);
  export_function(env, exports, "recv", receive_bytes);
  export_function(env, exports, "poll", poll_socket);
  export_function(env, exports, "close", close_socket);
  export_function(env, exports, "openIcmp", open_icmp);
  export_function(env, exports, "recvIcmp", receive_icmp);
  export_function(env, exports, "receivedAgo", received_ago);
  export_function(env, exports, "openTcp", open_tcp);
  export_function(env, exports, "segmentsReceived", segments_received);
  return exports;
}
