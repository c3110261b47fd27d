/* cluster: whole nodes of the real core in one process, on virtual time, with memory stores and a
 * network that can be cut: for stories that need exactly this to happen and then that. The
 * simulator (tests/sim) is for what nobody thought of. */
#ifndef TOYSTORE_TEST_CLUSTER_H
#define TOYSTORE_TEST_CLUSTER_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "../core_rooms.h"

enum { CLUSTER_MAX = 25, CLUSTER_WAY_US = 200 /* of a message */ };

/* `count` storing nodes that have joined one layout and are at rest. */
void cluster_start(unsigned count);
/* Does nothing if the cluster is stopped already. */
void cluster_stop(void);
/* Nodes that start from now on speak no newer protocol version; 0: the newest. */
void cluster_speak(unsigned version);
/* N, and all of them as W and R, for clusters that are started from now on; 0: three, two, two. */
void cluster_copies(unsigned n);
/* From the next start on all nodes share one processor, on which each step of one takes so long; 0:
 * none takes any time. */
void cluster_busy(unsigned step_us);
/* From the next start on; else 16. */
void cluster_partitions(unsigned count);
/* Whether clusters that are created from now on start with history on, as they do by default.
 * Without it they are like clusters that an older release has created. */
void cluster_keeps_past(bool keeps);
/* Changes the configuration of nodes that start from now on; NULL: nothing does. A seed is a node's
 * number. */
typedef void cluster_configure_fn(unsigned node, struct core_config *config);
void cluster_configure(cluster_configure_fn *change);
/* Empties the store of a node that was killed. */
void cluster_wipe(unsigned node);
/* Copies the node's database, without bodies. A node has one image, which lasts until the next. */
void cluster_take_image(unsigned node);
/* Replaces the store of a node that was killed with its image. */
void cluster_restore_image(unsigned node);
/* One more storing node; runs until its layout alone is live. Returns its number. */
unsigned cluster_join(void);
/* One that is only started: it joins as time goes on. */
unsigned cluster_begin(void);
/* A member that stores nothing, as a mount is. */
unsigned cluster_join_client(void);
/* Like cluster_begin(), for such a member. */
unsigned cluster_begin_client(void);
/* Asks a node to end well, and runs until its process has. */
void cluster_end(unsigned node);

/* How far a node's wall clock is ahead of the others. */
void cluster_clock(unsigned node, int64_t ahead_us);
void cluster_run_ms(unsigned ms);
/* Until *done; the test fails when that takes longer. */
void cluster_run_until(const bool *done, unsigned limit_ms);
uint64_t cluster_now_us(void);

/* Told when a client's request has taken `name` from a file in chunks, as fs/embed/libtoystore.c
 * is. */
typedef void cluster_unnamed_fn(unsigned node, const struct toystore_op *file, struct slice name);
void cluster_on_unnamed(cluster_unnamed_fn *unnamed);
/* Carries out what a node hands to the file layer, as fs/embed/libtoystore.c does. */
typedef void cluster_file_request_fn(unsigned node, const struct toystore_request *request,
                                     toystore_done_fn *done, void *arg);
void cluster_on_file_request(cluster_file_request_fn *file_request);
/* From now on the node's file layer needs so long to publish its deferred changes. */
void cluster_slow_publication(unsigned node, unsigned ms);
/* What a node is told that others have changed. */
typedef void cluster_changed_fn(unsigned node, const struct toystore_changed *changed);
void cluster_on_changed(cluster_changed_fn *changed);

/* Asks a node and runs until it has answered. The result is valid until the next call; the call
 * fails the test when there is no answer within 30 s. */
const struct toystore_result *cluster_call(unsigned node, const struct toystore_request *request);
/* The same without waiting: cluster_answer runs until the answer is there. */
void cluster_ask(unsigned node, const struct toystore_request *request);
const struct toystore_result *cluster_answer(void);
/* Is it there already? */
bool cluster_answered(void);
/* The last answer is not needed any more: one to an earlier cluster_ask is still to come. */
void cluster_answer_drop(void);

/* For what lives in a node's process, as the file layer of a mount does: `done` is called once, as
 * time goes on. */
void cluster_submit(unsigned node, const struct toystore_request *request, toystore_done_fn *done,
                    void *arg);
/* Calls `fire` once; the result, never 0, cancels it before. */
uint64_t cluster_after(uint64_t us, void (*fire)(void *arg), void *arg);
void cluster_cancel(uint64_t timer);

/* Asks a node to leave, or to remove `member` (an id); how that was answered. */
enum toystore_status cluster_change(unsigned node, const char *what, node_id member, bool force,
                                    bool accept_loss);

/* As `toystore config WHAT NUMBER` does. */
enum toystore_status cluster_want(const char *what, unsigned node, const char *number);
enum toystore_status cluster_want_copies(unsigned node, const char *number);

/* kill -9, and a start with what the store has. */
void cluster_kill(unsigned node);
void cluster_restart(unsigned node);
/* With another --weight. */
void cluster_restart_weight(unsigned node, uint32_t weight);
/* Has it stopped by itself since this was asked last? From now on it may. */
bool cluster_stops_itself(unsigned node);
/* The same after a power loss that took nothing, which the node cannot know. */
void cluster_restart_machine(unsigned node);
/* Kills the node and undoes its database commits since its last sync. Bodies are not affected.
 * cluster_restart() then starts the node in a new boot. */
void cluster_power_cut(unsigned node);
/* SIGSTOP and SIGCONT: what arrives meanwhile waits. */
void cluster_pause(unsigned node);
void cluster_continue(unsigned node);
/* Nothing goes between the two, connections break. */
void cluster_cut(unsigned a, unsigned b);
void cluster_heal(void);

struct core *cluster_core(unsigned node);
struct toystore_store *cluster_store(unsigned node);
/* Calls `resume` within a step of the node, where it may start operations. */
void cluster_resume(unsigned node, struct resume resume);
node_id cluster_id(unsigned node);
/* Who owns a key, by rank: node numbers; returns how many. */
unsigned cluster_owners(const char *key, unsigned ret_nodes[CLUSTER_MAX]);
/* Overwrites the node's record of the key with bytes that fail the checksum. */
void cluster_corrupt(unsigned node, const char *key);
/* What a node's store holds for a key; false: nothing. The record is valid until the next call. */
bool cluster_stored(unsigned node, const char *key, struct entry *ret_entry,
                    struct record *ret_record);
/* The node's body store (sim/body_model.h), and the body that it has for a key, or NULL. */
struct body_model *cluster_bodies(unsigned node);
struct model_body *cluster_body(unsigned node, const char *key);
/* The node's temporary files (sim/scratch_model.h). */
struct scratch_model *cluster_scratch(unsigned node);
/* Tells the node the state of its body store, as a driver does after a change. */
void cluster_report_bodies(unsigned node);
/* Frames of this method that were sent since the last time this was asked. */
unsigned cluster_sent(enum wire_method method);
/* The size of all requests since the last time this was asked. */
size_t cluster_sent_bytes(void);
/* Returns the size of all requests and replies since the last call. */
size_t cluster_traffic_bytes(void);
/* Like cluster_traffic_bytes(), but only for those that were sent to the node. */
size_t cluster_received_bytes(unsigned node);
/* Lines with these words that the node has logged since this was asked last; counts from then on,
 * and moves of operations are among them (node/README.md, Debugging). */
unsigned cluster_logged(unsigned node, const char *words);
/* From now on requests of this method get lost, or no more. */
void cluster_lose(enum wire_method method, bool lost);
/* Like cluster_lose(), but only for the requests from one node to another. */
void cluster_lose_where(enum wire_method method, unsigned from, unsigned to, bool lost);
/* No replica gets records that it lacks, so a new one cannot catch up. */
static inline void cluster_lose_copying(bool lost)
{
    cluster_lose(METHOD_FETCH, lost);
    cluster_lose(METHOD_COPY, lost);
}
/* Nobody finds out any more what the others have. */
static inline void cluster_lose_comparing(bool lost)
{
    cluster_lose(METHOD_ROOTS, lost);
    cluster_lose(METHOD_COMPARE, lost);
    cluster_lose(METHOD_TREE, lost);
    cluster_lose_copying(lost);
}
/* So long each message takes from now on. */
void cluster_delay(unsigned us);
/* From now on this share of all frames, datagrams and new connections takes up to `max_ms` longer.
 * A late frame holds up those behind it on its connection. */
void cluster_spikes(unsigned percent, unsigned max_ms, uint64_t seed);
/* Those from and to this node so much longer. */
void cluster_far(unsigned node, unsigned us);
enum { CLUSTER_ANY_NODE = 1000 }; /* for cluster_slow() */
/* From now on requests of this method between the two take so long; 0: as long as all others. */
void cluster_slow(enum wire_method method, unsigned from, unsigned to, unsigned ms);
/* From now on each sync of the node's disk takes so long; 0: a millisecond. One runs at a time, and
 * the next one serves all that came meanwhile. */
void cluster_disk(unsigned node, unsigned ms);
/* While set, the node's commits are written, but their syncs fail with EIO. */
void cluster_fail_syncs(unsigned node, bool fail);
/* While set, the node's commits of new records fail with ENOSPC. */
void cluster_fill_disk(unsigned node, bool is_full);
/* Returns how many such commits have used the reserve of the full disk instead (BATCH_DECIDES). */
unsigned cluster_reserve_commits(unsigned node);
/* From now on each load of a chunk's record takes so long, one at a time, as on a spinning disk. */
void cluster_seek(unsigned node, unsigned ms);
/* Returns the number of such loads since the last call. */
unsigned cluster_seeks(unsigned node);
/* From now on the node's loads and scans take so long, any number at once, and return what the
 * store has at their end (core/state/disk.h). 0: they hit the cache. */
void cluster_slow_reads(unsigned node, unsigned load_ms, unsigned scan_ms);

/* ---- words for tests ---- */

static inline struct toystore_bytes bytes_text(const char *text)
{
    return (struct toystore_bytes){text, strlen(text)};
}

static inline struct toystore_request put_request_of(const char *key, const char *value)
{
    return (struct toystore_request){.type = TOYSTORE_PUT,
                                     .key = bytes_text(key),
                                     .kind = TOYSTORE_FILE,
                                     .value = bytes_text(value)};
}

static inline enum toystore_status cluster_put(unsigned node, const char *key, const char *value)
{
    struct toystore_request put = put_request_of(key, value);
    return cluster_call(node, &put)->status;
}

static inline const struct toystore_result *cluster_get(unsigned node, const char *key)
{
    struct toystore_request get = {.type = TOYSTORE_GET, .key = bytes_text(key)};
    return cluster_call(node, &get);
}

/* Is that in the report of the node? */
static inline bool cluster_says(unsigned node, const char *report, const char *words)
{
    struct buf out = {0};
    core_report(cluster_core(node), slice_str(report), slice_of(NULL, 0), &out);
    buf_append(&out, "", 1);
    bool found = strstr((const char *)out.blob->data, words) != NULL;
    buf_free(&out);
    return found;
}

static inline bool shows(const struct toystore_result *result, const char *value)
{
    return result->status == TOYSTORE_OK && result->version_count > 0 &&
           result->versions[0].value.size == strlen(value) &&
           memcmp(result->versions[0].value.data, value, strlen(value)) == 0;
}

#endif
