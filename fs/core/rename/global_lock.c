/* global_lock: the cluster-wide rename lock. Only one directory at a time moves to another parent;
 * otherwise two mounts could each move a directory below the other's and create a cycle.
 *
 * It is an ordinary file lock (locks/locks.h) on a file that does not exist. */
#include "fs/core/rename/rename.h"
#include "fs/core/locks/locks_priv.h"

#include <stdlib.h>

struct rename_lock {
    struct fs *fs;
    struct lock lock;
    uint64_t until_ns;
    void (*done)(void *arg, int error, struct rename_lock *turn);
    void *arg;
};

static struct inode *turn_inode(struct fs *fs)
{
    if (fs->locks->turn == NULL) {
        fs->locks->turn = inode_new(fs);
        fs->locks->turn->seen.kind = TOYSTORE_FILE;
        fs->locks->turn->seen.file.sequence = 1; /* unique: real ids have a nonzero session */
    }
    return fs->locks->turn;
}

static void submit_request(struct rename_lock *turn, enum lock_op_type type,
                           void (*done)(void *arg, int error, const struct lock *blocker))
{
    struct lock_request *request = base_alloc(sizeof *request);
    *request = (struct lock_request){
        .type = type, .lock = turn->lock, .waits = true, .done = done, .arg = turn};
    locks_submit(turn_inode(turn->fs), request);
}

static void acquire_retry(void *arg);

static void log_late(const struct rename_lock *turn, const char *cause)
{
    struct fs *fs = turn->fs;
    uint64_t waited_ms = fs->config.timeout_ms + (fs_now_ns(fs) - turn->until_ns) / 1000000;
    fs_log_late(fs, "rename", slice_str("a directory"), waited_ms, cause);
}

/* Handles the result of the lock request. That request fails quickly if the replicas do not answer,
 * so it is retried for the usual request timeout. A lock that is granted after the timeout, for
 * example because its holder died, is released, and the rename fails. */
static void acquire_on_reply(void *arg, int error, const struct lock *blocker)
{
    struct rename_lock *turn = arg;
    struct store_face *face = &turn->fs->face;
    (void)blocker;
    if (error == -ENOLCK && fs_now_ns(turn->fs) < turn->until_ns) {
        face->after(face->arg, LOCK_YIELD_MS, acquire_retry, turn);
        return;
    }
    if (error == 0 && fs_now_ns(turn->fs) >= turn->until_ns) {
        log_late(turn, "other directory renames held the cluster's rename lock");
        turn->done(turn->arg, -ETIMEDOUT, NULL);
        rename_lock_release(turn);
        return;
    }
    if (error == -ENOLCK) {
        log_late(turn, "the cluster's rename lock could not be read or written");
        error = -EIO;
    }
    turn->done(turn->arg, error, error < 0 ? NULL : turn);
    if (error < 0)
        free(turn);
}

static void acquire_retry(void *arg)
{
    submit_request(arg, LOCK_OP_LOCK, acquire_on_reply);
}

void rename_lock_acquire(struct fs *fs,
                         void (*done)(void *arg, int error, struct rename_lock *turn), void *arg)
{
    struct rename_lock *turn = base_alloc(sizeof *turn);
    *turn = (struct rename_lock){.fs = fs, .done = done, .arg = arg};
    turn->lock = (struct lock){
        .flock = true, .exclusive = true, .owner = ++fs->locks->turns, .last = UINT64_MAX};
    turn->until_ns = fs_now_ns(fs) + (uint64_t)fs->config.timeout_ms * 1000000;
    submit_request(turn, LOCK_OP_LOCK, acquire_on_reply);
}

struct toystore_op rename_lock_session(const struct rename_lock *turn)
{
    const struct file_locks *locked = turn->fs->locks->turn->locked;
    return locked ? locked->session : (struct toystore_op){0};
}

void rename_lock_release(struct rename_lock *turn)
{
    submit_request(turn, LOCK_OP_UNLOCK, NULL);
    free(turn);
}
