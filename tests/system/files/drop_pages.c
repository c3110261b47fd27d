/* A file system of one file, in memory, that has the kernel forget pages of it all the time while
 * processes read, write and map it. Each of them owns some pages, and finds in them what it wrote
 * last: a dropped page was written back first. A deadlock ends with the test's time.
 *
 *     drop_pages MOUNTPOINT */
#include "mount/fuse/invalidate.h"

#define FUSE_USE_VERSION 35
#include <fuse3/fuse_lowlevel.h>

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    PAGE = 4096,
    OWN_PAGES = 64,
    WORKERS = 4,
    FILE_SIZE = WORKERS * OWN_PAGES * PAGE,
    FILE_NODE = 2,
    TURNS = 5000
};

static uint8_t file[FILE_SIZE];
static struct invalidate_queue *pages;
static unsigned dropped;
static int posts[2]; /* a pipe of struct call */

struct call {
    void (*call)(void *arg);
    void *arg;
};

#define REQUIRE(condition)                                                                         \
    ((condition)                                                                                   \
         ? (void)0                                                                                 \
         : (fprintf(stderr, "line %d: %s: %s\n", __LINE__, #condition, strerror(errno)), exit(1)))

/* ---- the file system ---- */

static struct stat attributes(fuse_ino_t ino)
{
    bool root = ino == FUSE_ROOT_ID;
    return (struct stat){.st_ino = ino,
                         .st_mode = root ? S_IFDIR | 0755 : S_IFREG | 0644,
                         .st_nlink = 1,
                         .st_size = root ? 0 : FILE_SIZE};
}

static void get_attributes(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    (void)info;
    struct stat attr = attributes(ino);
    fuse_reply_attr(req, &attr, 0);
}

static void look_up(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    (void)parent;
    struct fuse_entry_param entry = {.ino = FILE_NODE, .attr = attributes(FILE_NODE)};
    if (strcmp(name, "file") == 0)
        fuse_reply_entry(req, &entry);
    else
        fuse_reply_err(req, ENOENT);
}

static void open_it(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    (void)ino;
    info->keep_cache = 1;
    fuse_reply_open(req, info);
}

static void read_it(fuse_req_t req, fuse_ino_t ino, size_t size, off_t offset,
                    struct fuse_file_info *info)
{
    (void)ino;
    (void)info;
    size_t at = min_size((size_t)offset, FILE_SIZE);
    fuse_reply_buf(req, (const char *)file + at, min_size(size, FILE_SIZE - at));
}

static void write_it(fuse_req_t req, fuse_ino_t ino, const char *data, size_t size, off_t offset,
                     struct fuse_file_info *info)
{
    (void)ino;
    (void)info;
    REQUIRE((size_t)offset + size <= FILE_SIZE);
    memcpy(file + offset, data, size);
    fuse_reply_write(req, size);
}

/* ---- pages that go ---- */

static void tell_kernel(void *session, uint64_t node, uint64_t offset, uint64_t size)
{
    fuse_lowlevel_notify_inval_inode(session, node, (off_t)offset, (off_t)size);
}

static int post(void *arg, void (*call)(void *call_arg), void *call_arg)
{
    (void)arg;
    struct call posted = {call, call_arg};
    return write(posts[1], &posted, sizeof posted) == sizeof posted ? 0 : -ESHUTDOWN;
}

/* All of them, or one worker's; again and again. */
static void drop_more(void *arg)
{
    (void)arg;
    unsigned which = dropped++ % (WORKERS + 1);
    uint64_t size = which == WORKERS ? 0 : FILE_SIZE / WORKERS;
    invalidate_pages(pages, FILE_NODE, which * size, size, drop_more, NULL);
}

/* ---- who works on the file ---- */

static void use_mapping(int fd, unsigned worker, bool own_file_calls)
{
    off_t start = (off_t)worker * OWN_PAGES * PAGE;
    uint8_t *map = mmap(NULL, OWN_PAGES * PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, fd, start);
    REQUIRE(map != MAP_FAILED);
    uint32_t last[OWN_PAGES] = {0}, now;
    for (uint32_t turn = 1; turn <= TURNS; turn++) {
        unsigned page = turn * 7 % OWN_PAGES;
        off_t at = start + (off_t)page * PAGE;
        if (own_file_calls)
            REQUIRE(pread(fd, &now, sizeof now, at) == sizeof now);
        else
            memcpy(&now, map + page * PAGE, sizeof now);
        REQUIRE(now == last[page]);
        last[page] = turn;
        if (own_file_calls)
            REQUIRE(pwrite(fd, &turn, sizeof turn, at) == sizeof turn);
        else
            memcpy(map + page * PAGE, &turn, sizeof turn);
    }
}

static void work(const char *mountpoint, unsigned worker)
{
    char path[4096];
    snprintf(path, sizeof path, "%s/file", mountpoint);
    int fd = open(path, O_RDWR);
    REQUIRE(fd >= 0);
    use_mapping(fd, worker, worker % 2 == 0);
    exit(0);
}

/* ---- serving them ---- */

static void serve_once(struct fuse_session *session, struct fuse_buf *buffer)
{
    struct pollfd ready[] = {{.fd = fuse_session_fd(session), .events = POLLIN},
                             {.fd = posts[0], .events = POLLIN}};
    poll(ready, 2, 100);
    struct call posted;
    if (ready[1].revents && read(posts[0], &posted, sizeof posted) == sizeof posted)
        posted.call(posted.arg);
    if (ready[0].revents && fuse_session_receive_buf(session, buffer) > 0)
        fuse_session_process_buf(session, buffer);
}

static void note_end(void *arg)
{
    *(bool *)arg = true;
}

int main(int argc, char **argv)
{
    REQUIRE(argc == 2 && pipe(posts) == 0);
    static const struct fuse_lowlevel_ops ops = {.lookup = look_up,
                                                 .getattr = get_attributes,
                                                 .open = open_it,
                                                 .read = read_it,
                                                 .write = write_it};
    struct fuse_args args = FUSE_ARGS_INIT(1, argv);
    struct fuse_session *session = fuse_session_new(&args, &ops, sizeof ops, NULL);
    REQUIRE(session && fuse_session_mount(session, argv[1]) == 0);
    for (unsigned worker = 0; worker < WORKERS; worker++)
        if (fork() == 0)
            work(argv[1], worker);
    const struct invalidate_config config = {.drop = tell_kernel, .post = post, .arg = session};
    REQUIRE(invalidate_new(&config, &pages) == 0);
    drop_more(NULL);
    struct fuse_buf buffer = {0};
    int status, failed = 0;
    for (unsigned ended = 0; ended < WORKERS;) {
        serve_once(session, &buffer);
        while (waitpid(-1, &status, WNOHANG) > 0) {
            ended++;
            failed |= status;
        }
    }
    bool idle = false;
    invalidate_end(pages, note_end, &idle);
    while (!idle)
        serve_once(session, &buffer);
    invalidate_close(pages);
    invalidate_free(pages);
    fuse_session_unmount(session);
    fuse_session_destroy(session);
    free(buffer.mem);
    printf("%u times\n", dropped);
    return failed != 0 || dropped < 100;
}
