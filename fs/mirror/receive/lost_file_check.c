/* Finds the receiver's lost files; see lost_file_check.h. */
#include "mirror/receive/lost_file_check.h"

#include "client/files/file_extents.h"
#include "client/losses/loss_record.h"
#include "client/msgpack_readers.h"
#include "mirror/receive/state_files.h"
#include "mirror/receive/receiver_lock.h"
#include "mirror/receive/staging_directory.h"
#include "client/scan/file_prefetch.h"
#include "fs/core/store/keys.h"

#include <stdlib.h>
#include <time.h>

enum { RECORD_DEADLINE_MS = 10000, READ_SIZE = 4 << 20 };
#define SETTLED_UNKNOWN UINT64_MAX

/* ---- the record of losses ---- */

static uint64_t read_settled(const struct run *run)
{
    struct blob *bytes = note_read(run, NOTE_LOSSES);
    if (bytes == NULL)
        return 0;
    struct cursor cursor = cursor_of(blob_slice(bytes));
    uint64_t number = take_number(&cursor, UINT64_MAX);
    blob_unref(&bytes);
    return cursor.bad ? SETTLED_UNKNOWN : number;
}

static void write_settled(const struct run *run, uint64_t number)
{
    struct buf bytes = {0};
    wire_put_U64(&bytes, number);
    note_write(run, NOTE_LOSSES, buf_slice(&bytes));
    buf_free(&bytes);
}

/* Appends the lost paths of `loss` that lie below `top`. Returns false if there may be others. */
static bool collect_paths(const struct loss *loss, const char *top, struct buf *paths)
{
    uint64_t listed = 0;
    for (const char *path = NULL; (path = loss_next_path(loss, path)) != NULL; listed++) {
        /* A file whose name was not found is listed with its internal key. */
        if (path_is_within(path, NAMES_RESERVED) || path_is_within(top, path))
            return false;
        if (!path_is_within(path, top))
            continue;
        const char *below = path + strlen(top) + (*top != '\0');
        buf_append(paths, below, strlen(below) + 1);
    }
    return listed > 0 && listed >= loss->count;
}

void suspects_fetch(const struct run *run, struct suspects *ret)
{
    struct loss_list *record = base_alloc(sizeof *record);
    enum toystore_status status = loss_record_read(run->client->remote, RECORD_DEADLINE_MS, record);
    if (status == TOYSTORE_STOPPING)
        run_stop_disconnected(run->client);
    if (status != TOYSTORE_OK)
        run_stop(EXIT_NO_QUORUM, run->directory,
                 "cannot read the receiver's record of losses: %s; see toystore status there",
                 toystore_status_meaning(status));
    uint64_t settled = read_settled(run);
    *ret = (struct suspects){.last_loss = record->last_number};
    if (settled != record->last_number) {
        /* A number that is missing at the start may be that of an acknowledged loss. */
        bool is_complete = settled < record->last_number && record->count > 0 &&
                           record->items[0].number <= settled + 1;
        for (size_t i = 0; is_complete && i < record->count; i++)
            if (record->items[i].number > settled)
                is_complete = collect_paths(&record->items[i], run->directory, &ret->paths);
        ret->scope = is_complete ? SUSPECT_PATHS : SUSPECT_EVERYTHING;
    }
    if (ret->scope == SUSPECT_PATHS && ret->paths.size == 0)
        suspects_settle(run, ret);
    loss_list_clear(record);
    free(record);
}

void suspects_settle(const struct run *run, struct suspects *suspects)
{
    if (suspects->scope != SUSPECT_NOTHING)
        write_settled(run, suspects->last_loss);
    buf_free(&suspects->paths);
    *suspects = (struct suspects){0};
}

void suspects_add_everything(const struct run *run)
{
    write_settled(run, SETTLED_UNKNOWN);
}

/* ---- files whose contents are lost ---- */

static void report_loss(const struct run *run, const char *path)
{
    report_path(path, run->options->promote
                          ? "lost on the receiver, and missing from the promoted directory; "
                            "restore it from a backup, or from the former source before you "
                            "demote that"
                          : "lost on the receiver; requesting it from the source again");
}

void lost_report(const struct scanned_tree *base, uint32_t entry)
{
    char *path = tree_path(&base->tree, entry, base->path);
    report_loss(run_of(base), path);
    free(path);
}

/* Returns true if all data of a file from vfs_inspect_open() can be read. */
static bool is_readable(struct scanned_tree *scanned, const struct reply *opened)
{
    if (opened->error < 0 || opened->attr.st_size <= VFS_SMALL_MAX)
        return opened->error == 0;
    uint64_t size = (uint64_t)opened->attr.st_size;
    uint8_t *buffer = base_realloc(NULL, min_u64(size, READ_SIZE));
    bool readable = true;
    struct vfs_extent data = {0};
    for (uint64_t at = 0; readable;) {
        struct reply reply = {0};
        int found = file_extent_at(&scanned->io, opened->file, at, &reply, &data);
        if (found == 0)
            break;
        uint64_t wanted = min_u64(size - data.offset, READ_SIZE);
        if (found > 0)
            vfs_read(opened->file, data.offset, buffer, wanted, reply_store, &reply);
        readable = scanned_tree_try(scanned, &reply) == 0 && reply.size == wanted;
        reply_clear(&reply);
        at = data.offset + wanted;
    }
    free(buffer);
    return readable;
}

void lost_select(struct scanned_tree *scanned, const struct entry_list *files,
                 struct entry_list *ret)
{
    struct inspector inspector = {.scanned = scanned, .entries = files};
    assert(scanned->damage == DAMAGE_HIDES);
    while (inspector_has_more(&inspector)) {
        struct opened file = inspector_next(&inspector);
        if (!is_readable(scanned, file.reply))
            entry_list_add(ret, file.entry);
    }
    inspector_end(&inspector);
}

/* Reads the regular files in `marked` (NULL: all), and appends the unreadable ones to `ret`. */
static void select_marked(struct scanned_tree *scanned, const struct entry_map *marked,
                          struct entry_list *ret)
{
    struct entry_list files = entry_list_new(spill_space());
    for (uint32_t i = 0; i < scanned->tree.count; i++) {
        struct tree_entry entry = tree_get(&scanned->tree, i);
        if (entry.primary == i && S_ISREG(entry.attr.mode) &&
            (marked == NULL || entry_map_has(marked, i)))
            entry_list_add(&files, i);
    }
    lost_select(scanned, &files, ret);
    entry_list_free(&files);
}

/* Reads the files at `paths` in the snapshot `base`, and appends the unreadable ones. Returns false
 * if one is missing or readable, because the lost file may then have another name there. */
static bool find_at_paths(struct scanned_tree *base, const struct buf *paths,
                          struct entry_list *ret)
{
    struct entry_map marked = entry_map_new(spill_space());
    bool has_all = true;
    size_t count = 0;
    for (size_t at = 0; has_all && at < paths->size;) {
        const char *path = (const char *)buf_slice(paths).data + at;
        uint32_t entry = tree_lookup(&base->tree, path);
        at += strlen(path) + 1;
        if (scratch_map_get(&base->corrupt, slice_str(path), NULL))
            continue;
        has_all = entry != TREE_NONE;
        if (has_all && !entry_map_has(&marked, tree_get(&base->tree, entry).primary)) {
            entry_map_set(&marked, tree_get(&base->tree, entry).primary, entry);
            count++;
        }
    }
    if (has_all)
        select_marked(base, &marked, ret);
    entry_map_free(&marked);
    return has_all && entry_list_count(ret) == count;
}

/* Returns true if the staging directory has an unreadable file. */
static bool staging_has_lost_file(const struct run *run)
{
    struct scanned_tree scanned;
    struct entry_list lost = entry_list_new(spill_space());
    char *path = staging_path(run);
    trees_open_live(&scanned, run, VFS_QUOTAS_COUNT);
    scanned.damage = DAMAGE_HIDES;
    if (trees_find_directory(&scanned, path)) {
        scanned_tree_scan(&scanned, NULL);
        select_marked(&scanned, NULL, &lost);
    }
    scanned_tree_close(&scanned);
    free(path);
    bool has_lost = entry_list_count(&lost) > 0;
    entry_list_free(&lost);
    return has_lost;
}

void lost_find(struct scanned_tree *base, const struct suspects *suspects, struct entry_list *ret)
{
    *ret = entry_list_new(spill_space());
    if (suspects->scope == SUSPECT_NOTHING)
        return;
    if (suspects->scope == SUSPECT_EVERYTHING || !find_at_paths(base, &suspects->paths, ret)) {
        entry_list_free(ret);
        if (base->tree.count > 1)
            report_path(base->path, "the receiver's cluster has lost data; reading all files of "
                                    "the last cut to find the lost ones");
        select_marked(base, NULL, ret);
        if (staging_has_lost_file(run_of(base)))
            staging_remove(run_of(base));
    }
    for (size_t i = 0; i < entry_list_count(ret); i++)
        lost_report(base, entry_list_at(ret, i));
}

/* ---- files whose entries or records are lost ---- */

void lost_remove_names(struct scanned_tree *base)
{
    const struct run *run = run_of(base);
    struct scanned_tree live;
    trees_open_live(&live, run, VFS_QUOTAS_COUNT);
    struct buf room = {0};
    uint64_t at = 0;
    for (const char *name;
         (name = scratch_buf_next_text(&base->corrupt_paths, &at, &room)) != NULL;) {
        struct reply found = {0}, removal = {0};
        char *path = path_join(run->directory, name);
        vfs_inspect(live.io.vfs, (struct vfs_path){.text = path}, reply_store, &found);
        if (scanned_tree_try(&live, &found) < 0 || !run->options->promote)
            report_loss(run, path);
        if (found.error < 0 && found.status == TOYSTORE_IO) {
            receiver_lock_require(run->lock);
            vfs_remove(live.io.vfs, (struct vfs_path){.text = path}, VFS_UNLINK, NULL, reply_store,
                       &removal);
            if (scanned_tree_try(&live, &removal) < 0)
                run_stop(EXIT_NO, path,
                         "cannot remove this lost file: %s; delete it with toystore rm",
                         removal.why);
        }
        reply_clear(&found);
        reply_clear(&removal);
        free(path);
    }
    buf_free(&room);
    scanned_tree_close(&live);
}

/* ---- promotion ---- */

void lost_guard_former_source(const struct scanned_tree *base, const struct suspects *suspects)
{
    const struct run *run = run_of(base);
    if (suspects->scope == SUSPECT_NOTHING && base->corrupt.count == 0)
        return;
    struct loss like = {.id = (uint64_t)run_random_id() << 32 | run_random_id(),
                        .time_us = (uint64_t)time(NULL) * 1000000,
                        .member = "toystore receive"};
    snprintf(like.cause, sizeof like.cause, "%s", loss_cause_word(LOSS_PROMOTED));
    snprintf(like.reason, sizeof like.reason,
             "%.100s was promoted after a loss, and may lack files that its former source has",
             *run->directory ? run->directory : "/");
    struct loss_list *list = base_alloc(sizeof *list);
    loss_list_add(list, &like, slice_of(NULL, 0));
    enum toystore_status status = loss_record_add(run->client->remote, 0, list);
    loss_list_clear(list);
    free(list);
    if (status != TOYSTORE_OK)
        run_stop(EXIT_NO_QUORUM, run->directory,
                 "cannot record that the directory may lack files: %s; see toystore status",
                 toystore_status_meaning(status));
}
