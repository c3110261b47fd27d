/* GET /DIR/?tar: a directory tree as a tar file, produced while it is sent.
 *
 * Each archive_pull() that finds nothing to send starts one step: examine the next entry of the
 * walk, or read one piece of a file. A file that has been removed since it was listed is left out.
 * Any other error breaks the connection, as does the removal of the whole tree, so that a partial
 * archive is recognizable. */
#include "http/percent_encoding.h"
#include "http/request_state.h"
#include "fs/core/store/acl.h"
#include "tree/walker.h"
#include "vfs/tar_pax_header.h"
#include "vfs/vfs_snapshot_exclusion.h"

#include <stdio.h>
#include <stdlib.h>

struct archive {
    struct walker *walker;
    /* The current entry of the tree walk; NULL while waiting for the next. */
    const struct walk_step *step;
    bool is_walker_counted; /* true while the busy walker counts as one call in exchange->asked */
    bool has_top_page; /* true once the listing of the top directory has begun its first page */
    /* True if the top directory needed another listing, or an entry has vanished. */
    bool may_lack_entries;
    bool ended;
};

void archive_free(struct archive *archive)
{
    if (archive != NULL)
        walker_free(archive->walker);
    free(archive);
}

/* ---- the walk ---- */

static void count_walker(struct exchange *exchange)
{
    struct archive *archive = exchange->archive;
    if (walker_is_busy(archive->walker) && !archive->is_walker_counted) {
        archive->is_walker_counted = true;
        exchange->asked++;
    }
}

static void archive_on_walker(void *arg)
{
    struct exchange *exchange = arg;
    struct archive *archive = exchange->archive;
    if (!walker_is_busy(archive->walker)) {
        archive->is_walker_counted = false;
        if (!exchange_returned(exchange))
            return;
    }
    if (archive->step == NULL && !exchange->gone)
        exchange_wake(exchange);
}

/* ---- steps ---- */

static struct vfs_path entry_path(const struct archive *archive)
{
    return walk_path_of(archive->step);
}

/* The archive has no ACLs, so a mode is reduced to what is safe without the file's ACL. */
static void add_header(struct exchange *exchange, const struct vfs_result *file, const char *target)
{
    const struct stat *attr = &file->attr;
    const struct slice *acl = vfs_xattr_find(file, ACL_ACCESS);
    const char *name = exchange->archive->step->path;
    char *path = base_alloc(strlen(name) + 2);
    snprintf(path, strlen(name) + 2, "%s%s", name, S_ISDIR(attr->st_mode) ? "/" : "");
    struct pax_entry entry = {.path = path, .target = target, .attr = *attr};
    if (acl)
        entry.attr.st_mode = acl_as_mode(*acl, attr->st_mode);
    if (!S_ISREG(attr->st_mode))
        entry.attr.st_size = 0;
    entry.attr.st_atim = entry.attr.st_mtim;
    struct buf header = {0};
    pax_begin(&header, &entry);
    exchange->piece = buf_take(&header);
    free(path);
}

static void step_end(struct exchange *exchange, int error)
{
    exchange->archive->may_lack_entries |= error == -ENOENT;
    exchange->broken = exchange->broken || (error < 0 && error != -ENOENT);
    exchange_wake(exchange);
}

static void step_on_read(void *arg, const struct vfs_result *result)
{
    struct exchange *exchange = arg;
    if (!exchange_returned(exchange))
        return;
    download_took(exchange, result);
    exchange_wake(exchange);
}

static void step_on_readlink(void *arg, const struct vfs_result *result)
{
    struct exchange *exchange = arg;
    if (!exchange_returned(exchange))
        return;
    if (result->error == 0)
        add_header(exchange, result, (const char *)result->bytes.data);
    step_end(exchange, result->error);
}

static void step_on_stat(void *arg, const struct vfs_result *result)
{
    struct exchange *exchange = arg;
    exchange->file = result->file;
    if (!exchange_returned(exchange))
        return;
    struct archive *archive = exchange->archive;
    mode_t mode = result->attr.st_mode;
    if (result->error < 0) {
        step_end(exchange, result->error);
    } else if (S_ISREG(mode)) {
        add_header(exchange, result, NULL);
        exchange->offset = 0;
        exchange->end = (uint64_t)result->attr.st_size;
        step_end(exchange, 0);
    } else if (S_ISLNK(mode)) {
        vfs_readlink(exchange_call(exchange), entry_path(archive), step_on_readlink, exchange);
    } else {
        /* A directory that has replaced a listed file is left out, like any other new one. */
        if (!S_ISDIR(mode) || archive->step->event == WALK_ENTER)
            add_header(exchange, result, NULL);
        step_end(exchange, 0);
    }
}

/* A tree that was removed during the walk has looked like one with fewer files. */
static void step_on_top_stat(void *arg, const struct vfs_result *result)
{
    struct exchange *exchange = arg;
    if (!exchange_returned(exchange))
        return;
    exchange->broken = result->error < 0 || result->attr.st_nlink == 0;
    exchange_wake(exchange);
}

static const uint8_t zeros[2 * PAX_BLOCK];

/* Returns false if the walker must be awaited. */
static bool take_entry(struct exchange *exchange)
{
    struct archive *archive = exchange->archive;
    const struct walk_step *step = archive->step = walker_next(archive->walker);
    count_walker(exchange);
    if (step == NULL)
        return false;
    if (step->failure != NULL || (step->event == WALK_ENTER && step->depth > 0) ||
        (step->begins_page && archive->has_top_page) || step->is_empty)
        archive->may_lack_entries = true;
    archive->has_top_page |= step->begins_page;
    if (step->failure != NULL) {
        exchange->broken = step->failure->error != -ENOENT || step->depth == 0;
    } else if (step->event == WALK_LEAVE && step->depth == 0 && archive->may_lack_entries) {
        vfs_stat(exchange_call(exchange), entry_path(archive), step_on_top_stat, exchange);
    } else if (step->event == WALK_END) {
        exchange->piece = blob_copy(slice_of(zeros, sizeof zeros));
        archive->ended = true;
    } else if (step->event != WALK_LEAVE && step->depth > 0) {
        vfs_inspect_open(exchange_call(exchange), entry_path(archive), step_on_stat, exchange);
    }
    return true;
}

static void end_file(struct exchange *exchange)
{
    vfs_close(exchange->file);
    exchange->file = NULL;
    if (exchange->end % PAX_BLOCK > 0)
        exchange->piece = blob_copy(slice_of(zeros, -exchange->end % PAX_BLOCK));
}

enum pull_result archive_pull(struct exchange *exchange, struct blob **ret)
{
    const struct archive *archive = exchange->archive;
    while (exchange->piece == NULL) {
        if (exchange->asked > archive->is_walker_counted)
            return PULL_WAIT;
        if (exchange->broken)
            return PULL_BROKEN;
        if (archive->ended)
            return PULL_END;
        if (exchange->file && exchange->offset < exchange->end)
            download_read(exchange, step_on_read);
        else if (exchange->file)
            end_file(exchange);
        else if (!take_entry(exchange))
            return PULL_WAIT;
    }
    if (exchange->asked > archive->is_walker_counted)
        return PULL_WAIT;
    *ret = exchange->piece;
    exchange->piece = NULL;
    return PULL_PIECE;
}

/* ---- starting the response ---- */

static void reply(struct exchange *exchange)
{
    const char *slash = strrchr(exchange->path, '/');
    const char *name = slash ? slash + 1 : exchange->path[0] ? exchange->path : "files";
    struct buf disposition = {0};
    exchange->status = 200;
    exchange->response = connection_response(exchange->connection, MHD_SIZE_UNKNOWN);
    buf_append(&disposition, "attachment; filename*=UTF-8''", 29);
    escape_encode(slice_str(name), &disposition);
    buf_append(&disposition, ".tar", 5);
    reply_header(exchange, "Content-Type", "application/x-tar");
    reply_header(exchange, "Content-Disposition", (const char *)disposition.blob->data);
    reply_header(exchange, "X-Content-Type-Options", "nosniff");
    reply_header(exchange, "Cache-Control", "no-store");
    buf_free(&disposition);
}

static void archive_on_listed(void *arg, const struct vfs_result *result)
{
    struct exchange *exchange = arg;
    if (!exchange_returned(exchange))
        return;
    if (result->error < 0) {
        reply_failure(exchange, result);
    } else {
        exchange->archive = base_alloc(sizeof *exchange->archive);
        exchange->archive->walker =
            walker_new(vfs_of(result->node), (struct vfs_path){.at = result->node},
                       &(struct walk_options){
                           .detail = VFS_LIST_NAMES, .wake = archive_on_walker, .arg = exchange});
        count_walker(exchange);
        reply(exchange);
    }
    exchange_wake(exchange);
}

/* The first listing decides the status of the response. */
void archive_serve(struct exchange *exchange)
{
    vfs_list(exchange_call(exchange), (struct vfs_path){.text = exchange->path}, 0, VFS_LIST_NAMES,
             archive_on_listed, exchange);
}
