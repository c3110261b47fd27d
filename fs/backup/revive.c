/* Copies a tree out of a snapshot; see revive.h. Each entry is described as a member of an archive
 * and created by extract.h, so that undelete restores exactly what backup and restore do. */
#include "backup/revive.h"

#include "base/quote.h"
#include "backup/bucket_access.h"
#include "backup/omissions.h"
#include "backup/scan.h"
#include "cli/cli.h"
#include "fs/core/store/keys.h"
#include "rules/lost_chunk.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct revival {
    const char *path;
    uint64_t at_us;
    const json_t *snapshots; /* may be NULL */
    struct store_io past, present;
    struct extraction extraction;
    struct progress progress;
    struct map first_names; /* of files with hard links: inode number -> struct scan_entry */
    unsigned failures;      /* entries that could not be read; each was printed */
};

/* The replies from which a member borrows. */
struct source {
    struct reply found, xattrs, contents;
};

/* Returns the reply that has failed, or NULL. */
static const struct reply *read_member(struct store_io *io, struct vfs_path path,
                                       struct source *source, struct member *ret)
{
    vfs_stat(io->vfs, path, reply_store, &source->found);
    if (store_io_wait(io, &source->found) < 0)
        return &source->found;
    struct vfs_path self = {.at = source->found.node};
    ret->attr = source->found.attr;
    vfs_xattrs(io->vfs, self, reply_store, &source->xattrs);
    if (store_io_wait(io, &source->xattrs) < 0)
        return &source->xattrs;
    ret->xattrs = source->xattrs.xattrs;
    ret->xattr_count = source->xattrs.count;
    if (!S_ISREG(ret->attr.st_mode) && !S_ISLNK(ret->attr.st_mode))
        return NULL;
    (S_ISREG(ret->attr.st_mode) ? vfs_open : vfs_readlink)(io->vfs, self, reply_store,
                                                           &source->contents);
    if (store_io_wait(io, &source->contents) < 0)
        return &source->contents;
    ret->file = source->contents.file;
    ret->target = S_ISLNK(ret->attr.st_mode) ? source->contents.text : NULL;
    return NULL;
}

static void source_clear(struct source *source)
{
    reply_clear(&source->found);
    reply_clear(&source->xattrs);
    reply_clear(&source->contents);
}

static void create_member(struct revival *revival, struct scan_entry *entry, struct member *member)
{
    struct slice inode = slice_of(&member->attr.st_ino, sizeof member->attr.st_ino);
    bool has_links = !S_ISDIR(member->attr.st_mode) && member->attr.st_nlink > 1;
    const struct scan_entry *first = has_links ? map_get(&revival->first_names, inode) : NULL;
    if (first != NULL && first != entry) {
        member->kind = MEMBER_HARD_LINK;
        member->target = first->path;
    } else if (has_links) {
        map_put(&revival->first_names, inode, entry);
    }
    if (path_is_within(entry->path, revival->path))
        extract_member(&revival->extraction, NULL, member);
    else
        extract_enclosing_directory(&revival->extraction, member);
}

/* Marks an entry that cannot be read, so that nothing is created below it. */
static void revive_entry(struct revival *revival, const struct scan *scan, struct scan_entry *entry)
{
    const struct scan_entry *parent = &scan->entries[entry->parent];
    struct member member = {.path = entry->path, .has_atime = true, .xattrs_are_complete = true};
    struct source source = {0};
    if (parent->mark == SCAN_VANISHED) {
        entry->mark = SCAN_VANISHED;
        return;
    }
    struct vfs_path path = {.at = parent->directory->node, .text = scan_entry_name(entry)};
    const struct reply *failed = read_member(&revival->past, path, &source, &member);
    if (failed) {
        entry->mark = SCAN_VANISHED;
        revival->failures++;
        if (!store_io_failed(&revival->past))
            report_path(entry->path, failed->why);
    } else {
        store_io_note_progress(&revival->past);
        create_member(revival, entry, &member);
    }
    if (revival->present.state != STORE_IO_DISCONNECTED)
        vfs_close(member.file);
    source_clear(&source);
}

static uint64_t data_size(const struct scan_entry *entry)
{
    return S_ISREG(entry->stamp.mode) ? entry->stamp.size : 0;
}

static bool has_failed(const struct revival *revival)
{
    return store_io_failed(&revival->past) || store_io_failed(&revival->present);
}

/* ---- files whose data is lost ---- */

enum data_state { DATA_READABLE, DATA_LOST, DATA_UNKNOWN };

/* A regular file that could not be restored. */
struct casualty {
    struct scan_entry *entry;        /* NULL once no earlier snapshot need be tried */
    struct toystore_op lost_version; /* the last one that was tried; none before the first */
};

/* Reads all data of a file. Prints the cause unless it is readable. */
static enum data_state read_through(struct store_io *io, const struct member *member,
                                    const char *snapshot_time)
{
    enum { PIECE_SIZE = 4 << 20 };
    void *buffer = base_alloc(PIECE_SIZE);
    struct reply reply = {0};
    int error = 0;
    for (uint64_t at = 0; error == 0 && at < (uint64_t)member->attr.st_size; at += PIECE_SIZE) {
        reply_clear(&reply);
        vfs_seek(member->file, at, SEEK_DATA, reply_store, &reply);
        if ((error = store_io_wait(io, &reply)) < 0)
            break;
        at = reply.size;
        reply_clear(&reply);
        vfs_read(member->file, at, buffer, PIECE_SIZE, reply_store, &reply);
        error = store_io_wait(io, &reply);
    }
    enum data_state state = DATA_READABLE;
    if (error < 0 && error != -ENXIO) {
        state = strstr(reply.why, LOST_CHUNK_MESSAGE) != NULL ? DATA_LOST : DATA_UNKNOWN;
        fprintf(stderr, "toystore: %s as of %s: %s\n", quote_name(member->path), snapshot_time,
                quote_text(reply.why));
    }
    reply_clear(&reply);
    free(buffer);
    return state;
}

/* Tries the version that the snapshot `io` has. The search goes on only past versions that are
 * known to be lost: during an outage, an older version must not take the name. */
static void try_version(struct revival *revival, struct store_io *io, const char *snapshot_time,
                        struct casualty *casualty)
{
    struct scan_entry *entry = casualty->entry;
    struct member member = {.path = entry->path, .has_atime = true, .xattrs_are_complete = true};
    struct source source = {0};
    enum data_state state = DATA_UNKNOWN;
    bool is_first = op_none(&casualty->lost_version);
    if (read_member(io, (struct vfs_path){.text = entry->path}, &source, &member) == NULL &&
        member.file != NULL)
        state = !is_first && op_equal(&source.contents.version, &casualty->lost_version)
                    ? DATA_LOST
                    : read_through(io, &member, snapshot_time);
    if (state == DATA_READABLE && !is_first) {
        fprintf(stderr, "toystore: %s comes back as of %s instead, which is an older version\n",
                quote_name(entry->path), snapshot_time);
        revival->extraction.failures--; /* the new attempt counts in its place */
        create_member(revival, entry, &member);
    }
    if (state == DATA_LOST)
        casualty->lost_version = source.contents.version;
    else if (io->state != STORE_IO_EXPIRED)
        casualty->entry = NULL;
    if (io->state != STORE_IO_DISCONNECTED && revival->present.state != STORE_IO_DISCONNECTED)
        vfs_close(member.file);
    source_clear(&source);
}

/* Returns true if earlier snapshots are still to be tried. */
static bool try_snapshot(struct revival *revival, const json_t *snapshot,
                         struct casualty *casualties, size_t count)
{
    uint64_t at_us = (uint64_t)json_integer_value(json_object_get(snapshot, "us"));
    const char *time = json_string_value(json_object_get(snapshot, "time"));
    bool goes_on = false;
    struct store_io io;
    if (at_us > revival->at_us)
        return true;
    store_io_open_at(&io, revival->past.remote, at_us);
    for (size_t i = 0; i < count; i++) {
        if (casualties[i].entry != NULL && !store_io_failed(&io) && !has_failed(revival))
            try_version(revival, &io, time, &casualties[i]);
        goes_on = goes_on || casualties[i].entry != NULL;
    }
    extraction_has_failed(&revival->extraction, ""); /* waits for the commits that read `io` */
    goes_on = goes_on && (!store_io_failed(&io) || io.state == STORE_IO_EXPIRED);
    if (revival->present.state == STORE_IO_DISCONNECTED || !store_io_close(&io))
        revival->past.state = STORE_IO_DISCONNECTED;
    return goes_on;
}

static void revive_lost_files(struct revival *revival, struct scan *scan)
{
    struct casualty *casualties = base_alloc(scan->count * sizeof *casualties);
    size_t count = 0;
    for (size_t i = 1; i < scan->count; i++)
        if (S_ISREG(scan->entries[i].stamp.mode) &&
            extraction_has_failed(&revival->extraction, scan->entries[i].path))
            casualties[count++] = (struct casualty){.entry = &scan->entries[i]};
    bool goes_on = count > 0;
    for (size_t i = json_array_size(revival->snapshots); i-- > 0 && goes_on;)
        goes_on = !has_failed(revival) &&
                  try_snapshot(revival, json_array_get(revival->snapshots, i), casualties, count);
    free(casualties);
}

/* ---- the tree ---- */

static int revive_scan(struct revival *revival, struct scan *scan)
{
    for (size_t i = 1; i < scan->count; i++)
        revival->progress.total_bytes += data_size(&scan->entries[i]);
    for (size_t i = 1; i < scan->count && !has_failed(revival); i++) {
        revive_entry(revival, scan, &scan->entries[i]);
        revival->progress.files++;
        revival->progress.done_bytes += data_size(&scan->entries[i]);
        progress_update(&revival->progress);
    }
    if (!has_failed(revival))
        revive_lost_files(revival, scan);
    if (revival->past.state == STORE_IO_DISCONNECTED)
        revival->present.state = STORE_IO_DISCONNECTED;
    extraction_finish(&revival->extraction, !has_failed(revival));
    progress_end(&revival->progress);
    bucket_access_report(&revival->extraction);
    if (has_failed(revival)) {
        store_io_explain(store_io_failed(&revival->past) ? &revival->past : &revival->present,
                         "undelete");
        report_path(revival->path,
                    "a part is restored; remove it, and repeat the command with --at");
        return EXIT_INDETERMINATE;
    }
    unsigned failures = scan->errors + revival->failures + revival->extraction.failures;
    if (failures > 0)
        fprintf(stderr, "toystore: %u file%s not restored\n", failures,
                failures == 1 ? " was" : "s were");
    return failures == 0 ? EXIT_DONE : EXIT_NO;
}

static bool scan_has(const struct scan *scan, const char *path)
{
    for (size_t i = 0; i < scan->count; i++)
        if (scan->entries[i].mark != SCAN_VANISHED && strcmp(scan->entries[i].path, path) == 0)
            return true;
    return false;
}

int revive_tree(struct remote *remote, uint64_t at_us, const char *path, const json_t *snapshots)
{
    struct revival revival = {
        .path = path, .at_us = at_us, .snapshots = snapshots, .progress.verb = "restored"};
    struct scan scan;
    int status = EXIT_NO;
    revival.extraction = (struct extraction){.io = &revival.present, .existing = VFS_EXCLUSIVE};
    store_io_open_at(&revival.past, remote, at_us);
    store_io_open(&revival.present, remote);
    scan_tree(&scan, &revival.past, NULL, path,
              progress_is_shown() ? VFS_LIST_BRIEF : VFS_LIST_NAMES, true);
    if (!store_io_failed(&revival.past))
        scan.errors += omissions_report(remote, at_us, &scan, path);
    if (store_io_failed(&revival.past))
        status = store_io_explain(&revival.past, "undelete");
    else if (scan_has(&scan, path))
        status = revive_scan(&revival, &scan);
    else if (scan.errors == 0)
        report_path(path, "not found in that snapshot; `toystore history PATH` lists its versions");
    scan_free(&scan);
    map_free(&revival.first_names);
    if (revival.past.state != STORE_IO_DISCONNECTED && store_io_close(&revival.present))
        store_io_close(&revival.past);
    return status;
}
