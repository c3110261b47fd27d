/* slow_link IF IF US: passes frames between two network interfaces, each US microseconds after it
 * came: a distance between hosts that are namespaces of one machine. Needs nothing of the kernel
 * but packet sockets; `tc netem` is not everywhere. Ends with the first error, or when it is
 * killed. */
#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_packet.h>
#include <linux/virtio_net.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { FRAME_MAX = 70000, ROOM_BYTES = 64 << 20 };

struct frame {
    struct frame *next;
    uint64_t due_ns;
    size_t size;
    uint8_t
        bytes[]; /* behind the header that says what is still to be done to it: checksums, cuts */
};

/* One way. */
struct way {
    int from, to;
    struct frame *first, **last;
};

static uint64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

static void die(const char *what)
{
    fprintf(stderr, "slow_link: %s: %s\n", what, strerror(errno));
    exit(1);
}

static int open_interface(const char *name)
{
    int on = 1, room = ROOM_BYTES;
    struct sockaddr_ll at = {.sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ALL)};
    at.sll_ifindex = (int)if_nametoindex(name);
    int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);
    if (at.sll_ifindex == 0 || fd < 0 || bind(fd, (struct sockaddr *)&at, sizeof at) < 0 ||
        setsockopt(fd, SOL_PACKET, PACKET_VNET_HDR, &on, sizeof on) < 0 ||
        setsockopt(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, &on, sizeof on) < 0)
        die(name);
    setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &room, sizeof room);
    return fd;
}

static void take(struct way *way, uint64_t delay_ns)
{
    static uint8_t bytes[FRAME_MAX];
    ssize_t size = recv(way->from, bytes, sizeof bytes, MSG_DONTWAIT);
    if (size <= 0) {
        if (size < 0 && errno != EAGAIN && errno != ENETDOWN)
            die("recv");
        return;
    }
    /* NOLINTNEXTLINE(clang-analyzer-optin.taint.TaintedAlloc): recv() returns at most FRAME_MAX */
    struct frame *frame = malloc(sizeof *frame + (size_t)size);
    if (frame == NULL)
        die("malloc");
    *frame = (struct frame){.due_ns = now_ns() + delay_ns, .size = (size_t)size};
    memcpy(frame->bytes, bytes, frame->size);
    *way->last = frame;
    way->last = &frame->next;
}

/* What does not fit into the interface's queue is lost, as on any network. */
static void pass_due(struct way *way)
{
    while (way->first && way->first->due_ns <= now_ns()) {
        struct frame *frame = way->first;
        way->first = frame->next;
        if (way->first == NULL)
            way->last = &way->first;
        if (send(way->to, frame->bytes, frame->size, 0) < 0 && errno != ENOBUFS &&
            errno != ENETDOWN)
            fprintf(stderr, "slow_link: %zu bytes: %s\n", frame->size, strerror(errno));
        free(frame);
    }
}

static void wait_for_frames(const struct way ways[2])
{
    struct pollfd polled[2] = {{ways[0].from, POLLIN, 0}, {ways[1].from, POLLIN, 0}};
    uint64_t due_ns = UINT64_MAX, now = now_ns();
    for (int i = 0; i < 2; i++)
        if (ways[i].first && ways[i].first->due_ns < due_ns)
            due_ns = ways[i].first->due_ns;
    uint64_t left_ns = due_ns > now ? due_ns - now : 0;
    struct timespec left = {.tv_sec = (time_t)(left_ns / 1000000000),
                            .tv_nsec = (long)(left_ns % 1000000000)};
    if (ppoll(polled, 2, due_ns == UINT64_MAX ? NULL : &left, NULL) < 0 && errno != EINTR)
        die("poll");
}

int main(int argc, char **argv)
{
    if (argc != 4) {
        fprintf(stderr, "usage: slow_link INTERFACE INTERFACE MICROSECONDS\n");
        return 2;
    }
    uint64_t delay_ns = strtoull(argv[3], NULL, 10) * 1000;
    int a = open_interface(argv[1]), b = open_interface(argv[2]);
    struct way ways[2] = {{.from = a, .to = b}, {.from = b, .to = a}};
    prctl(PR_SET_TIMERSLACK, 1);
    sched_setscheduler(0, SCHED_RR, &(struct sched_param){.sched_priority = 1}); /* where it may */
    for (int i = 0; i < 2; i++)
        ways[i].last = &ways[i].first;
    for (;;) {
        wait_for_frames(ways);
        for (int i = 0; i < 2; i++) {
            take(&ways[i], delay_ns);
            pass_due(&ways[i]);
        }
    }
}
