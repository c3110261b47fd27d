/* A library for LD_PRELOAD that counts the waits of a mount. A wait is one exchange with the nodes
 * during which a request of the kernel stays unanswered. Each appends one byte to $WAIT_COUNT. */
#include <fcntl.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { OPEN_MAX = 256 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int counter_fd, device_fd = -1;
static uint64_t open_requests[OPEN_MAX]; /* the ids of those that a program waits for */
static size_t open_count;
static bool has_sent; /* to a node, with a request open, and nothing has been received since */

__attribute__((constructor)) static void open_counter(void)
{
    const char *path = getenv("WAIT_COUNT");
    counter_fd = path ? open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (counter_fd < 0)
        abort();
}

/* An IOCTL is awaited, but its answer needs no node, and is not sent with writev(). */
static bool is_awaited(uint32_t opcode)
{
    return opcode != FUSE_FORGET && opcode != FUSE_BATCH_FORGET && opcode != FUSE_INTERRUPT &&
           opcode != FUSE_RELEASE && opcode != FUSE_RELEASEDIR && opcode != FUSE_IOCTL;
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc's names are reserved */
ssize_t read(int fd, void *into, size_t room)
{
    ssize_t size = syscall(SYS_read, fd, into, room);
    const struct fuse_in_header *request = into;
    if (size < (ssize_t)sizeof *request || room < FUSE_MIN_READ_BUFFER)
        return size;
    pthread_mutex_lock(&lock);
    if (device_fd < 0 && request->len == size && request->opcode == FUSE_INIT) {
        device_fd = fd;
    } else if (fd == device_fd && is_awaited(request->opcode)) {
        if (open_count == OPEN_MAX)
            abort();
        open_requests[open_count++] = request->unique;
    }
    pthread_mutex_unlock(&lock);
    return size;
}

ssize_t writev(int fd, const struct iovec *pieces, int count)
{
    pthread_mutex_lock(&lock);
    for (size_t i = 0; fd == device_fd && i < open_count; i++)
        if (open_requests[i] == ((const struct fuse_out_header *)pieces->iov_base)->unique)
            open_requests[i] = open_requests[--open_count];
    has_sent = has_sent && open_count > 0;
    pthread_mutex_unlock(&lock);
    return syscall(SYS_writev, fd, pieces, count);
}

/* Each frame begins a piece. The mount also sends replies, for which it awaits nothing. */
static bool has_request(const struct msghdr *message)
{
    static const uint8_t head[] = {0x94, 0}; /* of a MessagePack-RPC request */
    for (size_t i = 0; i < message->msg_iovlen; i++)
        if (message->msg_iov[i].iov_len >= sizeof head &&
            memcmp(message->msg_iov[i].iov_base, head, sizeof head) == 0)
            return true;
    return false;
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
    pthread_mutex_lock(&lock);
    if (message->msg_name == NULL && has_request(message)) /* gossip's datagrams have an address */
        has_sent = open_count > 0;
    pthread_mutex_unlock(&lock);
    return syscall(SYS_sendmsg, fd, message, flags);
}

ssize_t recv(int fd, void *into, size_t room, int flags)
{
    ssize_t size = recvfrom(fd, into, room, flags, NULL, NULL);
    if (size <= 0)
        return size;
    pthread_mutex_lock(&lock);
    if (has_sent && write(counter_fd, "w", 1) != 1)
        abort();
    has_sent = false;
    pthread_mutex_unlock(&lock);
    return size;
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
