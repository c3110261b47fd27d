/* turn: one directory at a time is moved between parents, in the whole cluster: two mounts could
 * make a circle of two that each moves below the other.
 *
 * The turn is a lock like those of files (locks/locks.h), on a file that nobody has.
 *
 * Enters from rename/directory.c; leaves to locks/locks.c. */
#include "rename/rename.h"
#include "locks/locks_priv.h"

#include <stdlib.h>

struct turn {
    struct fs *fs;
    struct lock lock;
    uint64_t until_ns;
    void (*taken)(void *arg, int error, struct turn *turn);
    void *arg;
};

static struct inode *turn_inode(struct fs *fs)
{
    if (fs->locks->turn == NULL) {
        fs->locks->turn = inode_new(fs);
        fs->locks->turn->seen.kind = TOYSTORE_FILE;
        fs->locks->turn->seen.file.sequence = 1; /* no file's: their sessions are not zero */
    }
    return fs->locks->turn;
}

static void take_ask(struct turn *turn, enum asked asked,
                     void (*done)(void *arg, int error, const struct lock *blocker))
{
    struct asking *asking = base_alloc(sizeof *asking);
    *asking = (struct asking){
        .asked = asked, .lock = turn->lock, .waits = true, .done = done, .arg = turn};
    locks_ask(turn_inode(turn->fs), asking);
}

static void ask_again(void *arg);

/* Who asks for a lock is soon told that the record's owners do not answer; who renames waits for
 * them as long as for any others. A turn that comes later than that, behind a mount that has died,
 * is of no use: the program has been told that its rename failed. */
static void taken(void *arg, int error, const struct lock *blocker)
{
    struct turn *turn = arg;
    struct store_face *face = &turn->fs->face;
    (void)blocker;
    if (error == -ENOLCK && fs_now_ns(turn->fs) < turn->until_ns) {
        face->after(face->arg, LOCK_YIELD_MS, ask_again, turn);
        return;
    }
    if (error == 0 && fs_now_ns(turn->fs) >= turn->until_ns) {
        turn->taken(turn->arg, -ETIMEDOUT, NULL);
        turn_give(turn);
        return;
    }
    if (error == -ENOLCK)
        error = -EIO;
    turn->taken(turn->arg, error, error < 0 ? NULL : turn);
    if (error < 0)
        free(turn);
}

static void ask_again(void *arg)
{
    take_ask(arg, ASKED_LOCK, taken);
}

void turn_take(struct fs *fs, void (*done)(void *arg, int error, struct turn *turn), void *arg)
{
    struct turn *turn = base_alloc(sizeof *turn);
    *turn = (struct turn){.fs = fs, .taken = done, .arg = arg};
    turn->lock = (struct lock){
        .flock = true, .exclusive = true, .owner = ++fs->locks->turns, .last = UINT64_MAX};
    turn->until_ns = fs_now_ns(fs) + (uint64_t)fs->config.timeout_ms * 1000000;
    take_ask(turn, ASKED_LOCK, taken);
}

struct toystore_op turn_session(const struct turn *turn)
{
    const struct locked *locked = turn->fs->locks->turn->locked;
    return locked ? locked->session : (struct toystore_op){0};
}

static void given(void *arg, int error, const struct lock *blocker)
{
    (void)error;
    (void)blocker;
    free(arg);
}

void turn_give(struct turn *turn)
{
    take_ask(turn, ASKED_UNLOCK, given);
}
