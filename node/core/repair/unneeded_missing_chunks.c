/* unneeded_missing_chunks: see unneeded_missing_chunks.h. The chunks are examined in groups of one
 * file and one writer. For each group it reads the file record, now and in every snapshot, and then
 * asks all members whether the file is open and the writer runs. After any failure, the remaining
 * chunks count as needed. */
#include "core/repair/unneeded_missing_chunks.h"

#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/repair/chunk_reference_search.h"
#include "core/retire/open_file_query.h"
#include "core/retire/retire.h"
#include "rules/key.h"

#include <stdlib.h>

enum {
    UNFETCHED_MAX = 16384,
    /* A running writer has given up a chunk that stays incomplete for so long while all nodes
     * answer and the file is closed. It stores the data under another name then. */
    GIVEN_UP_MS = 120000
};

/* What an examination has found out about an unused chunk, for the next one. */
struct unused_chunk {
    uint64_t idle_since_us; /* since when no node has had the chunk, and its file has been closed */
    /* True if a running writer has abandoned the chunk; holds until the file is opened. */
    bool is_given_up;
    bool writer_has_ended;
};

struct orphans {
    struct unfetched *chunks;
    size_t count, capacity;
    /* Chunk key -> struct unused_chunk, for the last examination and for this one. */
    struct map earlier, unused;
    /* Keys of chunks that are in use but on no node, in the last examination and in this one. */
    struct map lost_earlier, lost;

    orphans_done_fn *done; /* callback of the running examination; NULL between examinations */
    struct blob **keys;    /* the keys of `chunks`, borrowed from there */
    size_t at, end;        /* range of `chunks` being examined, which has one file and one writer */
    bool has_record;       /* true if the file being examined has a file record */
    bool is_any_needed;
};

struct orphans *orphans_new(void)
{
    return base_alloc(sizeof(struct orphans));
}

static void chunks_free(struct unfetched *chunks, size_t count)
{
    for (size_t i = 0; i < count; i++)
        blob_unref(&chunks[i].key);
    free(chunks);
}

void orphans_free(struct orphans *orphans)
{
    chunks_free(orphans->chunks, orphans->count);
    map_free_with_values(&orphans->earlier);
    map_free_with_values(&orphans->unused);
    map_free(&orphans->lost_earlier);
    map_free(&orphans->lost);
    free((void *)orphans->keys);
    free(orphans);
}

static bool is_part_of_file(struct slice key)
{
    char text[PART_KEY_SIZE_MAX];
    struct op_id file = key_file(key);
    struct op_id name = key_part_name(key);
    const char *prefix = key_has_prefix(key, KEY_PAGES) ? KEY_PAGES : KEY_CHUNKS;
    return slice_equal(key, slice_public(key_part(text, prefix, &file, &name)));
}

bool orphans_add(struct core *core, const struct unfetched *chunk)
{
    struct orphans *orphans = core->orphans;
    if (orphans->done != NULL || orphans->count == UNFETCHED_MAX || core->stopping ||
        !protocol_allows(core, PROTOCOL_IN_USE) || !is_part_of_file(blob_slice(chunk->key)))
        return false;
    ARRAY_RESERVE(orphans->chunks, orphans->count, orphans->capacity, 16);
    orphans->chunks[orphans->count++] = (struct unfetched){
        .key = blob_ref(chunk->key), .cause = chunk->cause, .is_deleted = chunk->is_deleted};
    return true;
}

static void examination_end(struct core *core)
{
    struct orphans *orphans = core->orphans;
    const struct orphans ended = *orphans;
    map_free_with_values(&orphans->earlier);
    map_free(&orphans->lost_earlier);
    free((void *)orphans->keys);
    *orphans = (struct orphans){.earlier = ended.unused, .lost_earlier = ended.lost};
    ended.done(core, ended.chunks, ended.count);
    chunks_free(ended.chunks, ended.count);
}

/* ---- one group ---- */

static void group_begin(struct core *core);

static struct session writer_of(const struct blob *key)
{
    return key_part_name(blob_slice(key)).session;
}

static void judge_unused(struct core *core, struct unfetched *chunk, const struct in_use *use)
{
    struct orphans *orphans = core->orphans;
    const struct unused_chunk *earlier = map_get(&orphans->earlier, blob_slice(chunk->key));
    if (map_get(&orphans->unused, blob_slice(chunk->key)) != NULL)
        return; /* a sync has asked for it too, so it was added twice */
    struct unused_chunk *now = base_alloc(sizeof *now);
    struct session writer = writer_of(chunk->key);
    bool is_idle = earlier != NULL && chunk->cause == UNFETCHED_NOWHERE && !use->open;
    now->idle_since_us = is_idle ? earlier->idle_since_us : core->now_us;
    now->is_given_up = use->finished != 0 ||
                       (earlier != NULL && earlier->is_given_up && !use->open) ||
                       core->now_us - now->idle_since_us >= GIVEN_UP_MS * UINT64_C(1000);
    now->writer_has_ended = chunk->is_deleted || retire_noted(core, &writer) ||
                            (use->alive == 0 && use->knows_mounts) || now->is_given_up;
    map_put(&orphans->unused, blob_slice(chunk->key), now);
    if (!now->writer_has_ended)
        chunk->need = CHUNK_UNPUBLISHED;
    else if (earlier == NULL || !earlier->writer_has_ended)
        chunk->need = CHUNK_ABANDONING;
    else
        chunk->need = CHUNK_ABANDONED;
}

/* A storage node that is down has no open file and no writer. A member that is up but does not
 * answer may have both. */
static struct in_use evaluate_running(const struct core *core, const struct rpc_answer *answers,
                                      size_t count)
{
    struct rpc_answer *running = base_alloc((count + 1) * sizeof *running);
    size_t running_count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct member *member = members_find(core, answers[i].from);
        if (member == NULL || !member->storing || members_alive(core, member->id))
            running[running_count++] = answers[i];
    }
    struct in_use use = in_use_evaluate(running, running_count);
    free(running);
    if (!use.answered)
        use = (struct in_use){.open = true, .alive = 1};
    return use;
}

static void group_on_answers(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                             size_t count)
{
    struct orphans *orphans = core->orphans;
    struct in_use use = evaluate_running(core, answers, count);
    (void)handle;
    for (size_t i = orphans->at; i < orphans->end; i++) {
        /* An unlinked file that may be open has no record to say which chunks it uses. A member
         * that is silent must not make a chunk count as lost, but it may make it unavailable. */
        bool counts = use.answered || orphans->chunks[i].cause == UNFETCHED_UNANSWERED;
        if (use.open && !orphans->has_record)
            orphans->chunks[i].need = counts ? CHUNK_NEEDED : CHUNK_UNPUBLISHED;
        else
            judge_unused(core, &orphans->chunks[i], &use);
    }
    group_begin(core);
}

/* A chunk that has become readable is merely still to be fetched. */
static void judge_used(struct orphans *orphans, enum chunk_user user)
{
    for (size_t i = orphans->at; i < orphans->end; i++) {
        struct unfetched *chunk = &orphans->chunks[i];
        if (user == USER_SERVED)
            chunk->cause = UNFETCHED_UNANSWERED;
        if (chunk->cause == UNFETCHED_NOWHERE)
            map_put(&orphans->lost, blob_slice(chunk->key), orphans);
    }
    orphans->is_any_needed = true;
}

static void group_on_use(struct core *core, enum chunk_user user, struct slice name)
{
    struct orphans *orphans = core->orphans;
    (void)name;
    if (user == USER_UNKNOWN || core->stopping) {
        examination_end(core);
    } else if (user == USER_FILE || user == USER_SNAPSHOT || user == USER_SERVED) {
        judge_used(orphans, user);
        group_begin(core);
    } else {
        struct op_id file = key_file(blob_slice(orphans->keys[orphans->at]));
        struct session writer = writer_of(orphans->keys[orphans->at]);
        orphans->has_record = user == USER_NONE;
        in_use_ask(core, &file, &writer, 1, group_on_answers, 0);
    }
}

static bool is_same_group(const struct blob *key, const struct blob *other)
{
    struct session writer = writer_of(key);
    struct session other_writer = writer_of(other);
    return slice_equal(key_parent(blob_slice(key)), key_parent(blob_slice(other))) &&
           session_compare(&writer, &other_writer) == 0;
}

static bool group_may_have_new_loss(const struct orphans *orphans)
{
    for (size_t i = orphans->at; i < orphans->end; i++)
        if (orphans->chunks[i].cause == UNFETCHED_NOWHERE &&
            map_get(&orphans->lost_earlier, blob_slice(orphans->keys[i])) == NULL)
            return true;
    return false;
}

/* While a node is down, many bodies may be waiting for it. If one of them is needed, this node
 * counts as incomplete anyway, so the others are not examined. */
static void group_begin(struct core *core)
{
    struct orphans *orphans = core->orphans;
    orphans->at = orphans->end;
    while (orphans->at < orphans->count && orphans->is_any_needed &&
           orphans->chunks[orphans->at].cause == UNFETCHED_UNANSWERED)
        orphans->at++;
    if (orphans->at == orphans->count) {
        examination_end(core);
        return;
    }
    orphans->end = orphans->at + 1;
    while (orphans->end < orphans->count &&
           is_same_group(orphans->keys[orphans->at], orphans->keys[orphans->end]))
        orphans->end++;
    chunk_use_find(core, SEARCH_OF_ORPHANS, orphans->keys + orphans->at, orphans->end - orphans->at,
                   group_may_have_new_loss(orphans) ? REREAD_IF_USED : REREAD_NEVER, group_on_use);
}

static int compare_keys(const void *a, const void *b)
{
    return slice_compare(blob_slice(((const struct unfetched *)a)->key),
                         blob_slice(((const struct unfetched *)b)->key));
}

bool orphans_examine(struct core *core, orphans_done_fn *done)
{
    struct orphans *orphans = core->orphans;
    assert(orphans->done == NULL);
    if (orphans->count == 0) {
        map_free_with_values(&orphans->earlier);
        map_free(&orphans->lost_earlier);
        orphans->lost_earlier = (struct map){0};
        return false;
    }
    qsort(orphans->chunks, orphans->count, sizeof *orphans->chunks, compare_keys);
    orphans->keys = (struct blob **)base_alloc(orphans->count * sizeof(struct blob *));
    for (size_t i = 0; i < orphans->count; i++)
        orphans->keys[i] = orphans->chunks[i].key;
    orphans->done = done;
    group_begin(core);
    return true;
}
