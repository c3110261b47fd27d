/* The state of a handover. Whatever can be read can be written, and read again. */
#include "fuzz.h"

#include "mount/handover_double.h"

#include <fcntl.h>

enum { CHECKSUM_AT = 22, HEAD_SIZE = 30 }; /* see mount/handover/saved_mount_state.h */

static bool restores(struct slice bytes, struct buf *again)
{
    struct handover_state state = {0};
    struct worker worker = worker_new(false);
    bool is_valid =
        handover_state_decode(bytes, &state) == 0 && worker_read(&worker, &state.session);
    if (is_valid && again)
        worker_write(&worker, again);
    worker_free(&worker);
    handover_state_free(&state);
    return is_valid;
}

void fuzz_one(struct slice bytes)
{
    struct buf again = {0};
    uint8_t *copy = base_copy(bytes.data, bytes.size);
    if (bytes.size >= HEAD_SIZE) { /* or no mutation would get past the checksum */
        uint64_t checksum = hash64(slice_of(copy + HEAD_SIZE, bytes.size - HEAD_SIZE));
        for (size_t i = CHECKSUM_AT; i < HEAD_SIZE; i++, checksum >>= 8)
            copy[i] = (uint8_t)checksum;
    }
    store_open();
    if (restores(slice_of(copy, bytes.size), &again)) {
        bool is_valid = restores(buf_slice(&again), NULL);
        assert(is_valid);
    }
    store_close();
    buf_free(&again);
    free(copy);
}

static void keep_answer(void *arg, const struct fs_answer *answer)
{
    *(struct fs_answer *)arg = *answer;
}

static void ignore_failure(void *arg, const char *failure)
{
    (void)arg;
    (void)failure;
}

/* Creates a file, which may get extent pages and a lock, and may lose its name. */
static void add_file(struct prng *prng, struct fs *fs, const char *name)
{
    static const uint8_t data[100] = {1};
    const struct fs_caller caller = {.pid = 1};
    struct fs_answer file, answer;
    fs_create(fs, FS_ROOT, name, 0644, O_RDWR, caller, keep_answer, &file);
    pump();
    for (uint64_t i = prng_below(prng, 12); i > 0; i--) {
        fs_write(fs, file.handle, (i - 1) * 20000, slice_of(data, sizeof data), 0, caller,
                 keep_answer, &answer);
        pump();
    }
    fs_flush(fs, file.handle, keep_answer, &answer);
    pump();
    const struct fs_lock lock = {FS_LOCK_SHARED, .owner = 1, .handle = file.handle, .last = 9};
    if (prng_chance(prng, 1, 2))
        fs_lock(fs, file.node, &lock, false, keep_answer, &answer);
    pump();
    if (prng_chance(prng, 1, 2))
        fs_unlink(fs, FS_ROOT, name, keep_answer, &answer);
    pump();
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    struct fs_answer answer;
    store_open();
    struct worker worker = worker_new(true);
    add_file(prng, worker.fs, "a");
    add_file(prng, worker.fs, "b");
    fs_mkdir(worker.fs, FS_ROOT, "d", 0755, (struct fs_caller){0}, keep_answer, &answer);
    pump();
    worker.watches = base_copy(&(struct feed_watch){FS_ROOT, 1}, sizeof(struct feed_watch));
    worker.watch_count = 1;
    change_feed_set_watches(worker.feed, worker.watches, 1, INT64_MAX);
    fs_opendir(worker.fs, answer.node, (struct fs_caller){0}, keep_answer, &answer);
    fs_handover_begin(worker.fs);
    fs_handover_publish(worker.fs, ignore_failure, NULL);
    change_feed_pause(worker.feed);
    pass_ms(100);
    fs_handover_park_locks(worker.fs, (struct toystore_op){.session = {9}});
    pass_ms(100);
    worker_write(&worker, out);
    worker_free(&worker);
    store_close();
}
