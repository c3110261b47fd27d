/* Saves and adopts the unfinished cleanups of a process; see node_pending_cleanups.h. The spool is
 * written before another process's is removed, when the last note has ended, and at the end. In
 * between it may list notes that have ended, which cost their next reader a get. */
#include "embed/node_pending_cleanups.h"

#include "fs/core/requests/fs.h"
#include "fs/core/requests/file_cleanup_retry.h"
#include "io/is_file_open_callback.h"
#include "embed/node_state_accessors.h"
#include "embed/node_thread.h"
#include "system/trusted_path.h"

#include <stdio.h>
#include <time.h>

enum { POLL_MS = 5, LOG_WARNING = 1, LOG_INFO = 2 };

/* The arguments and results of the calls on the node's thread. */
struct visit {
    struct toystore *node;
    struct node_facts facts;
    size_t count;
    uint64_t dropped;
    struct slice taken;
    int error;
    struct buf encoded;
    enum sweep_progress progress;
};

struct leftovers *node_leftovers(struct toystore *node)
{
    return &node->sweep->leftovers;
}

static bool is_open(void *fs, const struct toystore_op *file)
{
    return fs_process_has_file_open(fs, file);
}

void node_report_open_files(struct toystore *node)
{
    open_files_hook_set(node->driver, is_open, node->sweep->fs);
}

/* ---- on the node's thread ---- */

static void describe(void *arg)
{
    struct visit *visit = arg;
    struct leftovers *leftovers = node_leftovers(visit->node);
    visit->facts = node_facts(visit->node);
    visit->count = leftovers->by_id.count;
    visit->dropped += leftovers->dropped;
    leftovers->dropped = 0;
}

static void encode(void *arg)
{
    struct visit *visit = arg;
    describe(visit);
    if (visit->count > 0)
        leftovers_encode(node_leftovers(visit->node), &visit->encoded);
}

static void adopt(void *arg)
{
    struct visit *visit = arg;
    visit->error = leftovers_decode(node_leftovers(visit->node), visit->taken);
}

static void set_hurry(struct toystore *node, bool is_hurried)
{
    node_refuse_simple(node, is_hurried);
    leftover_sweep_hurry(node->sweep, is_hurried);
}

static void resume(void *node)
{
    set_hurry(node, false);
}

static void advance(void *arg)
{
    struct visit *visit = arg;
    struct toystore *node = visit->node;
    set_hurry(node, true);
    visit->progress =
        node->ready && !node->stopped ? leftover_sweep_progress(node->sweep) : SWEEP_WAITS_IN_VAIN;
    if (visit->progress == SWEEP_AT_REST && node_facts(node).has_simple)
        visit->progress = SWEEP_WORKS;
}

static void run_all(void *arg)
{
    struct toystore *node = arg;
    if (!node->stopped)
        leftover_sweep_run_all(node->sweep);
}

/* Adds the retirement of a client's session to its unfinished cleanups. The cluster forgets a
 * client when all storage nodes restart, and would then never free its unpublished chunks. */
static void note_session(void *arg)
{
    struct toystore *node = arg;
    if (node->ready && !node->stopped && !node_facts(node).is_storing)
        leftovers_note_session(node->sweep->fs);
}

static void collect(void *node)
{
    leftover_sweep_collect(node_leftovers(node));
}

/* ---- on the caller's thread ---- */

static int write_spool(struct visit *visit)
{
    struct toystore *node = visit->node;
    node_call_on_thread(node, encode, visit);
    struct spool_place place = leftovers_spool_place(visit->facts.cluster, node->data);
    int error = spool_write(&node->spool, &place, buf_slice(&visit->encoded));
    buf_free(&visit->encoded);
    return error;
}

/* Adopts the cleanups in a spool file. Returns false if it is unreadable, or of a later release. */
static bool take_over(void *arg, struct slice bytes)
{
    struct visit *visit = arg;
    if (bytes.size == 0)
        return false;
    visit->taken = bytes;
    node_call_on_thread(visit->node, adopt, visit);
    if (visit->error == -EBADMSG)
        node_log(visit->node, LOG_WARNING,
                 "the list of an earlier process's unfinished deletions is corrupt; run toystore "
                 "check");
    if (visit->error == -EPROTO)
        return false;
    write_spool(visit); /* if this fails, the notes are lost only with this process */
    return true;
}

static void warn_of_dropped(const struct visit *visit)
{
    char line[200];
    if (visit->dropped == 0)
        return;
    snprintf(line, sizeof line,
             "too many deletions wait for the cluster; %llu are left to toystore repair",
             (unsigned long long)visit->dropped);
    node_log(visit->node, LOG_WARNING, line);
}

void node_leftovers_update(struct toystore *node)
{
    struct visit visit = {.node = node};
    node_call_on_thread(node, describe, &visit);
    if (visit.facts.cluster[0] == '\0')
        return;
    if (visit.count == 0 && node->spool.path[0] != '\0')
        write_spool(&visit);
    struct spool_place place = leftovers_spool_place(visit.facts.cluster, node->data);
    spool_take_all(&place, take_over, &visit);
    warn_of_dropped(&visit);
}

static enum sweep_progress wait_for_rest(struct toystore *node, uint64_t until_ns)
{
    struct visit visit = {.node = node};
    for (;;) {
        node_call_on_thread(node, advance, &visit);
        if (visit.progress != SWEEP_WORKS || toystore_now_ns() >= until_ns)
            return visit.progress;
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
    }
}

/* In a handover the mount still serves, so the cleanups of its running calls are not started. */
void node_leftovers_finish(struct toystore *node, enum node_ending ending, unsigned limit_ms)
{
    uint64_t until_ns = toystore_now_ns() + limit_ms * UINT64_C(1000000);
    enum sweep_progress progress = wait_for_rest(node, until_ns);
    if (ending == NODE_HANDS_OVER)
        return;
    if (progress == SWEEP_AT_REST) {
        node_call_on_thread(node, run_all, node);
        progress = wait_for_rest(node, until_ns);
    }
    if (progress != SWEEP_AT_REST)
        node_call_on_thread(node, note_session, node);
}

void node_leftovers_resume(struct toystore *node)
{
    node_call_on_thread(node, resume, node);
}

void node_leftovers_save(struct toystore *node)
{
    struct visit visit = {.node = node};
    char line[PATH_MAX + 200];
    node_call_on_thread(node, collect, node);
    int error = write_spool(&visit);
    if (error < 0)
        snprintf(line, sizeof line,
                 "cannot keep the list of %zu unfinished deletions on this machine: %s; toystore "
                 "repair may put deleted files into lost+found",
                 visit.count, trusted_strerror(error));
    else
        snprintf(line, sizeof line,
                 "%zu deletions are unfinished, and listed in %s; the next start finishes them",
                 visit.count, node->spool.path);
    if (visit.count > 0)
        node_log(node, error < 0 ? LOG_WARNING : LOG_INFO, line);
    warn_of_dropped(&visit);
    spool_release(&node->spool);
}
