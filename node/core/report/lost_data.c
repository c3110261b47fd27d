/* lost_data: see lost_data.h. A *finding* is the key of a body that the filler can get from no
 * node, of a corrupt record that has no other replica, or of a record that a recovery has given up.
 *
 * A round takes the findings that are not yet reported, sorted so that those of a file are
 * adjacent. A chunk counts only if the file or a snapshot of it uses the chunk
 * (chunk_reference_search.h): a writer that was killed leaves chunks that nobody needs. The round
 * ends by translating the files' keys to paths. It leaves out a loss in snapshots if the cluster
 * has reported the file before, as when the administrator has deleted it since
 * (reported_lost_files.h).
 *
 * No node reports a finding whose loss is acknowledged (acknowledged_loss_sync.h). A round
 * therefore begins only after a read of that list. */
#include "core/report/lost_data.h"

#include "base/name_quoting.h"
#include "core/check/reported_lost_files.h"
#include "core/losses/acknowledged_losses.h"
#include "core/losses/losses.h"
#include "core/losses/torn_file_list.h"
#include "core/repair/chunk_damage_status.h"
#include "core/repair/chunk_reference_search.h"
#include "core/repair/chunk_refetch.h"
#include "core/replica/tree.h"
#include "core/report/acknowledged_loss_sync.h"
#include "core/report/key_to_path.h"
#include "core/report/report.h"
#include "core/report/power_cut_torn_search.h"
#include "core/view/view.h"
#include "rules/admin_change_log.h"
#include "rules/directory_delegation.h"
#include "rules/key.h"
#include "wire/reports.h"

#include <stdlib.h>

enum {
    MARKS_MAX = 4096,
    DROPPED_MAX = 4096, /* further ones are reported at once, by key */
    REPORTED_MAX = 2 * (FILLER_UNREADABLE_MAX + MARKS_MAX),
    FILES_MAX = 256,         /* of one round */
    RETRY_MS = 5000,         /* after a round that could not decide a finding */
    UNUSED_TERM_MS = 600000, /* then an unused chunk is examined again, since it may be published */
    ID_SIZE = sizeof(uint64_t) /* a finding is known by this much of its key's token */
};

struct lost_data {
    /* Ids of the lost keys that have been reported, and of those that no file uses. */
    struct map reported, unused;
    uint64_t unused_until_us;
    uint64_t filler_passes;
    struct map dropped; /* keys from lost_data_add() that are not yet reported */
    uint64_t files;     /* number of files reported lost since the node started */
    uint64_t retry_us;  /* earliest time for the next round */
    struct lost_upkeep upkeep;
    struct torn_search *torn;
    bool has_unexamined; /* true if new losses wait for a read of the acknowledged ones */

    /* The running round. */
    bool is_running;
    struct hash128 *marks; /* tokens of corrupt records whose keys are still to be loaded */
    size_t mark_count;
    struct blob **keys;
    size_t count, at, end; /* number of `keys`, of which [at, end) are being examined */
    struct map found;      /* ids of the lost keys that this round will report */
    struct map examined;   /* keys that this round has taken from `dropped` */
    char *names[FILES_MAX];
    enum loss_cause causes[FILES_MAX];
    struct reported_id ids[FILES_MAX];
    size_t name_count;
};

struct lost_data *lost_data_new(void)
{
    struct lost_data *lost = base_alloc(sizeof *lost);
    lost->torn = torn_search_new();
    return lost;
}

struct torn_search *lost_data_torn_search(const struct core *core)
{
    return core->reports->lost->torn;
}

static void set_clear(struct map *set)
{
    map_free(set);
    *set = (struct map){0};
}

static void round_clear(struct lost_data *lost)
{
    while (lost->count > 0)
        blob_unref(&lost->keys[--lost->count]);
    while (lost->name_count > 0)
        free(lost->names[--lost->name_count]);
    free(lost->keys);
    free(lost->marks);
    set_clear(&lost->found);
    set_clear(&lost->examined);
    lost->keys = NULL;
    lost->marks = NULL;
    lost->mark_count = lost->at = lost->end = 0;
    lost->is_running = false;
}

void lost_data_free(struct lost_data *lost)
{
    round_clear(lost);
    map_free(&lost->reported);
    map_free(&lost->unused);
    map_free(&lost->dropped);
    lost_upkeep_clear(&lost->upkeep);
    torn_search_free(lost->torn);
    free(lost);
}

void lost_data_report(const struct core *core, struct status_report *status)
{
    const struct lost_data *lost = core->reports->lost;
    status->lost_files_found = known_u64(lost->files);
    status->lost_files_checking = known_bool(lost->is_running || lost->has_unexamined ||
                                             lost->dropped.count > 0 || torn_search_is_busy(core));
    if (torn_search_is_busy(core))
        status->torn_files_checking = known_bool(true);
    if (lost_upkeep_is_waiting(core, &lost->upkeep) || lost_sharing_is_waiting(core) ||
        (acknowledged_list(core).size > 0 && body_status_report(core)->missing > 0 &&
         filler_status(core).is_outdated))
        status->lost_files_unsettled = known_bool(true);
}

/* ---- what has been reported ---- */

static struct slice id_of(const struct hash128 *token)
{
    return slice_of(token->bytes + sizeof token->bytes - ID_SIZE, ID_SIZE);
}

static void set_add(struct map *set, struct slice id)
{
    map_put(set, id, set); /* any value but NULL */
}

void lost_data_restore(struct core *core, struct slice value)
{
    for (size_t at = 0; at + ID_SIZE <= value.size; at += ID_SIZE)
        set_add(&core->reports->lost->reported, slice_of(value.data + at, ID_SIZE));
}

/* If this commit is lost, the findings are only reported again. */
static void save_reported(struct core *core)
{
    struct batch batch = {0};
    struct buf value = {0};
    MAP_EACH(entry, &core->reports->lost->reported)
    {
        buf_append(&value, entry->key, ID_SIZE);
    }
    batch_put_blob(&batch, TOYSTORE_META, slice_str(META_LOST_DATA), buf_take(&value));
    disk_commit(core, &batch, false, (struct resume){0});
}

/* ---- dropped keys in the store ----
 *
 * Nothing else shows that such a key has existed, and its path can take a walk of the whole tree to
 * find. Invariant: the store has the key, or its note, or the pending loss. */

static struct slice dropped_meta_key(struct slice key, struct buf *room)
{
    room->size = 0;
    buf_append(room, META_DROPPED, strlen(META_DROPPED));
    buf_append(room, key.data, key.size);
    return buf_slice(room);
}

void lost_data_restore_dropped(struct core *core, struct slice meta_key)
{
    size_t head = strlen(META_DROPPED);
    set_add(&core->reports->lost->dropped, slice_of(meta_key.data + head, meta_key.size - head));
}

static void save_dropped(struct core *core, struct slice key)
{
    struct batch batch = {0};
    struct buf room = {0};
    batch_put(&batch, TOYSTORE_META, dropped_meta_key(key, &room), slice_str("1"));
    disk_commit(core, &batch, true, (struct resume){0});
    buf_free(&room);
}

static void forget_examined(struct core *core)
{
    const struct lost_data *lost = core->reports->lost;
    struct batch batch = {0};
    struct buf room = {0};
    MAP_EACH(entry, &lost->examined)
    {
        if (map_get(&lost->dropped, map_key(entry)) == NULL)
            batch_remove(&batch, TOYSTORE_META, dropped_meta_key(map_key(entry), &room));
    }
    if (room.size > 0)
        disk_commit(core, &batch, false, (struct resume){0});
    buf_free(&room);
}

/* ---- the end of a round ---- */

static void round_on_paths(struct core *core)
{
    struct lost_data *lost = core->reports->lost;
    for (size_t i = 0; i < lost->name_count; i++)
        losses_add(core, lost->causes[i], slice_str(lost->names[i]), "%s",
                   lost->causes[i] == LOSS_SNAPSHOT
                       ? "no node has a readable copy of a part that only snapshots contain"
                       : "no node has a readable copy of it, or of a part of it");
    lost->files += lost->name_count;
    if (lost->reported.count + lost->found.count > REPORTED_MAX)
        set_clear(&lost->reported);
    MAP_EACH(entry, &lost->found)
    {
        set_add(&lost->reported, map_key(entry));
    }
    if (lost->found.count > 0) {
        losses_save(core); /* first, so that a crash cannot keep only the note */
        lost_sharing_add(core, lost->ids, lost->name_count);
        save_reported(core);
    }
    forget_examined(core);
    bool has_more = lost->at < lost->count;
    round_clear(lost);
    if (has_more)
        lost_data_update(core);
}

static void round_on_reported(struct core *core, uint64_t handle,
                              const struct toystore_result *result)
{
    struct lost_data *lost = core->reports->lost;
    size_t kept = 0;
    (void)handle;
    for (size_t i = 0; i < lost->name_count; i++) {
        if (lost->causes[i] == LOSS_SNAPSHOT &&
            reported_files_cover(reported_files_of(result), lost->ids[i])) {
            core_log(core, LOG_WARNING,
                     "snapshots have lost a part of %s too; its loss was reported before",
                     quote_name(lost->names[i]));
            free(lost->names[i]);
            continue;
        }
        lost->causes[kept] = lost->causes[i];
        lost->ids[kept] = lost->ids[i];
        lost->names[kept++] = lost->names[i];
    }
    lost->name_count = kept;
    paths_find(core, PATHS_OF_LOST, lost->names, lost->name_count, round_on_paths);
}

static void round_end(struct core *core)
{
    struct lost_data *lost = core->reports->lost;
    for (size_t i = 0; i < lost->name_count; i++) {
        if (lost->causes[i] == LOSS_SNAPSHOT) {
            reported_files_get(core, round_on_reported);
            return;
        }
    }
    paths_find(core, PATHS_OF_LOST, lost->names, lost->name_count, round_on_paths);
}

/* ---- examining one file at a time ---- */

/* Notes the findings [at, end) in `set`, and goes on to the next ones. */
static void settle(struct lost_data *lost, struct map *set)
{
    for (; lost->at < lost->end; lost->at++) {
        struct hash128 token = key_token(blob_slice(lost->keys[lost->at]));
        set_add(set, id_of(&token));
        if (map_remove(&lost->dropped, blob_slice(lost->keys[lost->at])) != NULL)
            set_add(&lost->examined, blob_slice(lost->keys[lost->at]));
    }
}

static void add_file(struct lost_data *lost, enum loss_cause cause, struct slice name)
{
    lost->causes[lost->name_count] = cause;
    lost->ids[lost->name_count] =
        reported_id_of(blob_slice(lost->keys[lost->at]), cause != LOSS_SNAPSHOT);
    lost->names[lost->name_count++] = base_string(name);
    settle(lost, &lost->found);
}

static void examine_next(struct core *core);

static void examine_on_use(struct core *core, enum chunk_user user, struct slice name)
{
    struct lost_data *lost = core->reports->lost;
    if (user == USER_UNKNOWN || user == USER_SERVED) {
        lost->at = lost->end;
        lost->retry_us = core->now_us + RETRY_MS * 1000ULL;
    } else if (user == USER_NONE || user == USER_NO_FILE) {
        settle(lost, &lost->unused);
    } else {
        add_file(lost, user == USER_FILE ? LOSS_UNREADABLE : LOSS_SNAPSHOT, name);
    }
    examine_next(core);
}

static bool is_of_same_file(struct slice part, struct slice other)
{
    return slice_equal(key_parent(part), key_parent(other));
}

/* Locks, registrations of mounts, the usage of quotas and the lists of open files and garbage hold
 * no data. The record of losses and the log of administrative changes report their own loss. */
static bool holds_data(struct slice key)
{
    return !key_has_prefix(key, KEY_LOCKS) && !key_has_prefix(key, KEY_DELEGATORS) &&
           !key_has_prefix(key, KEY_LAYOUTS) && !slice_equal(key, slice_str(KEY_LOSSES)) &&
           !slice_equal(key, slice_str(KEY_ADMIN_LOG)) &&
           !slice_equal(key, slice_str(KEY_LOST_PARTS)) && !key_has_prefix(key, KEY_QUOTA_USE) &&
           !key_has_prefix(key, KEY_RECLAIM) && !slice_equal(key, slice_str(KEY_TORN_FILES));
}

static void examine_next(struct core *core)
{
    struct lost_data *lost = core->reports->lost;
    while (lost->at < lost->count && lost->name_count < FILES_MAX) {
        struct slice key = blob_slice(lost->keys[lost->at]);
        lost->end = lost->at + 1;
        if (key_is_immutable(key)) {
            while (lost->end < lost->count &&
                   is_of_same_file(key, blob_slice(lost->keys[lost->end])))
                lost->end++;
            chunk_use_find(core, SEARCH_OF_LOSSES, lost->keys + lost->at, lost->end - lost->at,
                           REREAD_IF_USED, examine_on_use);
            return;
        }
        if (holds_data(key))
            add_file(lost, LOSS_UNREADABLE, key);
        else
            settle(lost, &lost->unused);
    }
    round_end(core);
}

/* ---- the beginning of a round ---- */

static int compare_keys(const void *a, const void *b)
{
    return slice_compare(blob_slice(*(struct blob *const *)a),
                         blob_slice(*(struct blob *const *)b));
}

static void load_marks(struct core *core);

static void mark_on_loaded(struct core *core, const struct core_event *event, struct resume resume)
{
    struct lost_data *lost = core->reports->lost;
    struct hash128 digest;
    struct slice key;
    (void)resume;
    if (event->status == 0 && token_decode(blob_slice(event->bytes), &digest, &key))
        lost->keys[lost->count++] = blob_copy(key);
    load_marks(core);
}

static void load_marks(struct core *core)
{
    struct lost_data *lost = core->reports->lost;
    if (lost->mark_count > 0) {
        const struct hash128 *token = &lost->marks[--lost->mark_count];
        disk_load(core, TOYSTORE_TOKENS, slice_of(token->bytes, sizeof token->bytes),
                  resume_to(mark_on_loaded, 0, 0));
        return;
    }
    qsort(lost->keys, lost->count, sizeof(struct blob *), compare_keys);
    examine_next(core);
}

/* The findings that need no examination. */
struct known_findings {
    struct map current; /* ids in lost_data.reported that are still lost */
    /* Ids (rules/lost_data_id_list.h) of reported, and of acknowledged, losses. */
    struct buf reported, acknowledged;
};

/* Returns true if the finding has yet to be examined, and otherwise notes it in `known`. */
static bool is_new(const struct core *core, const struct hash128 *token, uint64_t part,
                   struct known_findings *known)
{
    const struct lost_data *lost = core->reports->lost;
    if (acknowledged_has(core, part)) {
        lost_parts_append(&known->acknowledged, part);
        return false;
    }
    if (map_get(&lost->reported, id_of(token)) == NULL)
        return map_get(&lost->unused, id_of(token)) == NULL;
    set_add(&known->current, id_of(token));
    lost_parts_append(&known->reported, part);
    return false;
}

static void upkeep_on_exchanged(struct core *core, bool has_changed)
{
    if (has_changed)
        filler_on_acknowledged(core);
    lost_data_update(core);
}

/* Returns false if the new findings must wait for the exchange that is running. */
static bool keep_up(struct core *core, struct known_findings *known, bool is_complete)
{
    struct lost_data *lost = core->reports->lost;
    const struct body_report *report = body_status_report(core);
    lost_parts_sort(&known->reported);
    lost_parts_sort(&known->acknowledged);
    const struct lost_findings findings = {
        .reported = buf_slice(&known->reported),
        .acknowledged = buf_slice(&known->acknowledged),
        .is_complete = is_complete && report->unverified == 0 &&
                       (report->missing == 0 || !filler_status(core).is_outdated),
        .has_new = lost->mark_count + lost->count > 0};
    lost_upkeep_update(core, &lost->upkeep, &findings, upkeep_on_exchanged);
    lost->has_unexamined = findings.has_new && acknowledged_is_busy(core);
    return !lost->has_unexamined;
}

/* Collects the new findings. If `is_complete`, forgets those that have ended, so that a chunk which
 * has returned with its disk is reported when it is lost again. Returns false if the round cannot
 * begin yet. */
static bool collect(struct core *core, size_t marks, bool is_complete)
{
    struct lost_data *lost = core->reports->lost;
    size_t bodies = filler_unreadable_count(core);
    struct known_findings known = {0};
    struct slice acknowledged = filler_acknowledged_ids(core);
    if (body_status_report(core)->missing > 0)
        buf_append(&known.acknowledged, acknowledged.data, acknowledged.size);
    lost->marks = base_alloc((marks + 1) * sizeof *lost->marks);
    lost->keys = base_alloc((marks + bodies + lost->dropped.count + 1) * sizeof(struct blob *));
    marks = tree_marks(core, lost->marks, marks);
    for (size_t i = 0; i < marks; i++)
        if (is_new(core, &lost->marks[i], lost_part_of_token(&lost->marks[i]), &known))
            lost->marks[lost->mark_count++] = lost->marks[i];
    for (size_t i = 0; i < bodies && body_status_report(core)->missing > 0; i++) {
        struct hash128 token = key_token(filler_unreadable_key(core, i));
        if (is_new(core, &token, filler_unreadable_id(core, i), &known))
            lost->keys[lost->count++] = blob_copy(filler_unreadable_key(core, i));
    }
    bool may_begin = keep_up(core, &known, is_complete);
    MAP_EACH(entry, &lost->dropped)
    {
        lost->keys[lost->count++] = blob_copy(map_key(entry));
    }
    if (is_complete && known.current.count < lost->reported.count) {
        map_free(&lost->reported);
        lost->reported = known.current;
        save_reported(core);
    } else {
        map_free(&known.current);
    }
    buf_free(&known.reported);
    buf_free(&known.acknowledged);
    return may_begin;
}

/* A writer may publish a chunk after it was found unused. The filler notices that first, and its
 * warning then tells the administrator to acknowledge a loss, which must be in the record. */
static void expire_unused(struct core *core)
{
    struct lost_data *lost = core->reports->lost;
    if (core->now_us >= lost->unused_until_us) {
        set_clear(&lost->unused);
        lost->unused_until_us = core->now_us + UNUSED_TERM_MS * 1000ULL;
    }
    if (lost->filler_passes == filler_status(core).passes)
        return;
    lost->filler_passes = filler_status(core).passes;
    for (size_t i = 0; filler_lost_key(core, i).size > 0; i++) {
        struct hash128 token = key_token(filler_lost_key(core, i));
        map_remove(&lost->unused, id_of(&token));
    }
}

void lost_data_update(struct core *core)
{
    struct lost_data *lost = core->reports->lost;
    torn_search_start(core);
    if (lost->is_running || !core->ready || core->stopping || core->now_us < lost->retry_us ||
        view_newest(core) == NULL)
        return;
    lost_sharing_update(core);
    /* A recovery repairs or gives up a corrupt record that has other replicas. */
    size_t marks = layout_owner_count(view_newest(core)) == 1 ? tree_marked_count(core) : 0;
    size_t bodies = filler_unreadable_count(core);
    uint64_t missing = body_status_report(core)->missing;
    expire_unused(core);
    bool is_complete = trees_unknown_count(core) == 0 && marks <= MARKS_MAX &&
                       missing <= bodies + filler_status(core).acknowledged;
    lost->is_running = collect(core, min_size(marks, MARKS_MAX), is_complete) &&
                       lost->mark_count + lost->count > 0;
    if (lost->is_running)
        load_marks(core);
    else
        round_clear(lost);
}

void lost_data_add(struct core *core, struct slice key)
{
    struct lost_data *lost = core->reports->lost;
    if (slice_equal(key, slice_str(KEY_LOSSES))) { /* or it would read as empty from now on */
        losses_add(core, LOSS_EARLIER, slice_of(NULL, 0),
                   "the record of losses was corrupt; search the logs of mounts and nodes for "
                   "\"data lost\"");
    } else if (lost->dropped.count >= DROPPED_MAX) {
        losses_add(core, LOSS_UNREADABLE, key, "no node has a readable copy of it");
    } else if (map_get(&lost->dropped, key) == NULL) {
        set_add(&lost->dropped, key);
        save_dropped(core, key);
    }
    losses_save(core);
}
