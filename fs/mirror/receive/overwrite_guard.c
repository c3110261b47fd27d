/* The guard against overwriting a mirror; see overwrite_guard.h. */
#include "mirror/receive/overwrite_guard.h"

#include "mirror/overwrite_option.h"
#include "mirror/receive/state_files.h"
#include "mirror/receive/staging_directory.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- the record ---- */

void overwrite_read_record(const struct run *run, struct source_record *ret)
{
    struct blob *bytes = note_read(run, NOTE_SOURCE);
    if (bytes == NULL || !source_record_decode(blob_slice(bytes), ret))
        *ret = (struct source_record){0};
    blob_unref(&bytes);
}

void overwrite_store_record(const struct run *run, struct source_record record,
                            const struct source_record *known)
{
    struct buf bytes = {0}, old = {0};
    record.mirror = run->name.mirror;
    snprintf(record.directory, sizeof record.directory, "%s", run->directory);
    source_record_encode(&record, &bytes);
    source_record_encode(known, &old);
    if (!slice_equal(buf_slice(&bytes), buf_slice(&old)))
        note_write(run, NOTE_SOURCE, buf_slice(&bytes));
    buf_free(&bytes);
    buf_free(&old);
}

/* ---- what a run could destroy ---- */

static bool is_not_ignored(void *arg, const char *path, const struct vfs_entry *entry)
{
    const char *const *ignored = arg;
    (void)path;
    return *ignored == NULL || strncmp(entry->name, *ignored, strlen(*ignored)) != 0;
}

/* Returns true if `path` has an entry whose name does not begin with `ignored`. Closes `scanned`.
 */
static bool has_entries(struct scanned_tree *scanned, const char *path, const char *ignored)
{
    bool found = false;
    if (trees_find_directory(scanned, path)) {
        struct walk walk;
        const struct walk_step *step;
        walk_begin(&walk, &scanned->io, scanned_tree_path(scanned, TREE_TOP),
                   (struct walk_options){
                       .detail = VFS_LIST_NAMES, .wants = is_not_ignored, .arg = (void *)&ignored});
        while (!found && (step = walk_next(&walk)) != NULL) {
            found = step->depth > 0;
            if (!found && step->failure != NULL)
                scanned_tree_stop(scanned, path, step->failure);
        }
        scanned_tree_end_walk(scanned, &walk);
    }
    scanned_tree_close(scanned);
    return found;
}

/* Returns true if the mirror has live, staged or snapshot files. Staged files count because, after
 * the loss of the source, they may be the only copies. */
static bool has_files(const struct receiver *receiver)
{
    const struct run *run = &receiver->run;
    struct scanned_tree scanned;
    trees_open_live(&scanned, run, VFS_QUOTAS_COUNT);
    if (has_entries(&scanned, run->directory, staging_name(run->name.mirror).text))
        return true;
    char *staging = staging_path(run);
    trees_open_live(&scanned, run, VFS_QUOTAS_COUNT);
    bool has_staged = has_entries(&scanned, staging, STAGING_MARK_PREFIX);
    free(staging);
    if (has_staged || receiver->cut.name.cut == 0)
        return has_staged;
    trees_open_snapshot(&scanned, run, receiver->cut.time_us, DAMAGE_STOPS);
    return has_entries(&scanned, run->directory, NULL);
}

/* ---- the decision ---- */

/* Returns the id of the snapshot whose files the directory shows: the confirmed one, or else the
 * one that a first run has begun to apply. Returns 0 if files were at most staged. */
static uint32_t cut_at_stake(const struct receiver *receiver)
{
    uint32_t mirror;
    return receiver->cut.name.cut != 0 ? receiver->cut.name.cut
                                       : receiver_interrupted_cut(receiver, &mirror);
}

/* Returns why the sender does not continue the mirror, or NULL if it does. `recorded` is NULL if
 * the source is unknown. */
static const char *find_break(const struct hello *hello, uint32_t mirror, uint32_t cut,
                              const struct source *recorded)
{
    if (!hello_may_continue(hello, mirror))
        return "the directory is the mirror of another source, or of another state file";
    if (recorded != NULL && strcmp(recorded->cluster, hello->source.cluster) != 0)
        return "the source is another cluster than the one that was mirrored so far";
    if (recorded != NULL && source_differs(recorded, &hello->source))
        return "the source is another directory than the one that was mirrored so far";
    if (!hello_offers(hello, mirror, cut))
        return "the source has no cut in common with the mirror";
    return NULL;
}

struct source_record overwrite_check(const struct receiver *receiver, const struct hello *hello,
                                     const struct source_record *known)
{
    const struct run *run = &receiver->run;
    struct source_record record = {.source = hello->source};
    uint32_t mirror = run->name.mirror, cut = cut_at_stake(receiver);
    bool is_of_mirror = known->mirror == mirror;
    /* The record of a former source dates from before its promotion. */
    bool was_source = receiver->cut.name.cut != 0 && receiver->cut.name.state != CUT_RECEIVED;
    bool is_recorded = is_of_mirror && !was_source;
    const char *cause = find_break(hello, mirror, cut, is_recorded ? &known->source : NULL);
    if (cause == NULL) {
        if (is_recorded && record.source.directory == 0)
            record.source.directory = known->source.directory;
        return record;
    }
    record.overwritten_cut = cut;
    uint32_t code = overwrite_code(&hello->source, cut);
    bool is_repeated = is_of_mirror &&
                       source_digest(&known->source) == source_digest(&hello->source) &&
                       (cut == 0 || known->overwritten_cut == cut);
    bool is_confirmed = hello->overwrite == code || run->options->overwrite == code;
    bool is_taken = cut != 0 && !hello_may_continue(hello, mirror);
    if (!is_repeated && !is_confirmed && (is_taken || has_files(receiver)))
        overwrite_refuse(run, cause, code, "toystore receive");
    return record;
}
