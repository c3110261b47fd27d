/* GET /DIR/?tar: a directory tree as a tar file, produced while it is sent.
 *
 * Each archive_pull() that finds nothing to send starts one step: list a page of names,
 * look at one entry, or read one piece of a file. A file that has been removed since it was listed
 * is left out. Any other error breaks the connection, so that a partial archive is recognizable. */
#include "http/escape.h"
#include "http/exchange.h"
#include "fs/core/store/acl.h"
#include "vfs/pax.h"

#include <stdio.h>
#include <stdlib.h>

/* A directory that is being traversed. */
struct level {
    struct level *parent;
    struct vfs_node *node;
    char *path;       /* in the archive: empty, or with a trailing slash */
    struct buf names; /* of the current page, each followed by a NUL */
    size_t next;      /* offset in `names` */
    uint64_t after;   /* cookie of the next page */
    bool more;
};

struct archive {
    struct level *level; /* the deepest one; NULL at the end */
    const char *name;    /* of the current entry, in level->names */
    bool ended;
};

static char *path_of(const struct archive *archive, bool directory)
{
    size_t size = strlen(archive->level->path) + strlen(archive->name) + 2;
    char *path = base_alloc(size);
    snprintf(path, size, "%s%s%s", archive->level->path, archive->name, directory ? "/" : "");
    return path;
}

/* Descends into the directory `node`, making it the deepest level of the traversal. Takes over
 * `path`. */
static void level_enter(struct archive *archive, struct vfs_node *node, char *path)
{
    struct level *level = base_alloc(sizeof *level);
    *level = (struct level){
        .parent = archive->level, .node = vfs_node_ref(node), .path = path, .more = true};
    archive->level = level;
}

static void level_leave(struct archive *archive)
{
    struct level *level = archive->level;
    archive->level = level->parent;
    vfs_node_unref(level->node);
    buf_free(&level->names);
    free(level->path);
    free(level);
}

static void level_take(struct level *level, const struct vfs_result *page)
{
    level->names.size = level->next = 0;
    for (size_t i = 0; i < page->count; i++) {
        const struct vfs_entry *entry = &page->entries[i];
        buf_append(&level->names, entry->name, strlen(entry->name) + 1);
    }
    level->after = page->next;
    level->more = page->next != 0;
}

void archive_free(struct archive *archive)
{
    if (archive == NULL)
        return;
    while (archive->level)
        level_leave(archive);
    free(archive);
}

/* ---- steps ---- */

static struct vfs_path entry_path(const struct archive *archive)
{
    return (struct vfs_path){.at = archive->level->node, .text = archive->name};
}

/* The archive has no ACLs, so a mode is reduced to what is safe without the file's ACL. */
static void add_header(struct exchange *exchange, const struct vfs_result *file, const char *target)
{
    const struct stat *attr = &file->attr;
    const struct slice *acl = vfs_xattr_find(file, ACL_ACCESS);
    char *path = path_of(exchange->archive, S_ISDIR(attr->st_mode));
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
        add_header(exchange, result, NULL);
        if (S_ISDIR(mode))
            level_enter(archive, result->node, path_of(archive, true));
        step_end(exchange, 0);
    }
}

static void step_on_listed(void *arg, const struct vfs_result *result)
{
    struct exchange *exchange = arg;
    if (!exchange_returned(exchange))
        return;
    level_take(exchange->archive->level, result);
    step_end(exchange, result->error);
}

/* Advances the tar archive by one step: starts to read file data, open or stat the next entry, or
 * list more names; makes padding or the end marker the next piece; or leaves a finished
 * directory. */
static void step(struct exchange *exchange)
{
    static const uint8_t zeros[2 * PAX_BLOCK];
    struct archive *archive = exchange->archive;
    struct level *level = archive->level;
    if (exchange->file && exchange->offset < exchange->end) {
        download_read(exchange, step_on_read);
    } else if (exchange->file) {
        vfs_close(exchange->file);
        exchange->file = NULL;
        if (exchange->end % PAX_BLOCK > 0)
            exchange->piece = blob_copy(slice_of(zeros, -exchange->end % PAX_BLOCK));
    } else if (level == NULL) {
        exchange->piece = blob_copy(slice_of(zeros, sizeof zeros));
        archive->ended = true;
    } else if (level->next < level->names.size) {
        archive->name = (const char *)level->names.blob->data + level->next;
        level->next += strlen(archive->name) + 1;
        vfs_inspect_open(exchange_call(exchange), entry_path(archive), step_on_stat, exchange);
    } else if (level->more) {
        vfs_list(exchange_call(exchange), (struct vfs_path){.at = level->node}, level->after,
                 VFS_LIST_NAMES, step_on_listed, exchange);
    } else {
        level_leave(archive);
    }
}

enum pull_result archive_pull(struct exchange *exchange, struct blob **ret)
{
    while (exchange->asked == 0 && exchange->piece == NULL) {
        if (exchange->broken)
            return PULL_BROKEN;
        if (exchange->archive->ended)
            return PULL_END;
        step(exchange);
    }
    if (exchange->asked > 0)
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
        level_enter(exchange->archive, result->node, base_string(slice_str("")));
        level_take(exchange->archive->level, result);
        reply(exchange);
    }
    exchange_wake(exchange);
}

void archive_serve(struct exchange *exchange)
{
    vfs_list(exchange_call(exchange), (struct vfs_path){.text = exchange->path}, 0, VFS_LIST_NAMES,
             archive_on_listed, exchange);
}
