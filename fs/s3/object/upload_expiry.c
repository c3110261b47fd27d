/* Scans the hidden directories of uploads, and deletes those that have been idle for seven days.
 *
 * Every S3 server scans a few times an hour. A node whose clock is far ahead would take all uploads
 * for idle, so an upload is deleted only if the previous scan found it idle in the same version. */
#include "s3/object/multipart_upload.h"

#include "base/hash.h"
#include "vfs/trusted_expiry_clock.h"
#include "vfs/vfs_hidden_bucket_dirs.h"
#include "vfs/vfs_uploads.h"

#include <stdlib.h>

enum {
    IDLE_SECONDS = 7 * 24 * 3600,
    FIRST_SCAN_MS = 10 * 1000,
    SCAN_EVERY_MS = 20 * 60 * 1000,
    SUSPECTS_MAX = 4096 /* further idle uploads wait for a later scan */
};

static bool is_idle_at(int64_t now_ns, const struct vfs_result *upload)
{
    return now_ns / 1000000000 - upload->attr.st_ctim.tv_sec >= IDLE_SECONDS;
}

/* ---- scanning ---- */

struct s3_scan {
    struct vfs *vfs;
    struct vfs_node *directory; /* the upload directory being read */
    struct vfs_node **waiting;  /* references to the directories to read after `directory` */
    size_t waiting_count;
    /* Names of the hidden directories to read after `waiting`, each with a NUL. */
    struct buf hidden;
    size_t hidden_at;
    const char *prefix;
    struct buf ids; /* upload IDs of the current page, each with a NUL */
    size_t at;      /* offset of the next ID in `ids` */
    uint64_t next;  /* cookie of the next page; 0: none */
    /* True once the time has been read, which happens only if an upload seems idle. */
    bool knows_time;
    int64_t now_ns;
    uint64_t *removed; /* counter of removed uploads, or NULL */
    s3_scan_fn *visit;
    vfs_done_fn *done;
    void *arg;
};

static void scan_next(struct s3_scan *scan);

void s3_scan_abandon(struct s3_scan *scan)
{
    if (scan == NULL)
        return;
    buf_free(&scan->ids);
    buf_free(&scan->hidden);
    free((void *)scan->waiting);
    free(scan);
}

struct vfs_node *s3_scan_directory(const struct s3_scan *scan)
{
    return scan->directory;
}

bool s3_upload_is_idle(const struct s3_scan *scan, const struct vfs_result *upload)
{
    return is_idle_at(scan->now_ns, upload);
}

void s3_scan_count_removed(struct s3_scan *scan, uint64_t *counter)
{
    scan->removed = counter;
}

static void scan_add_directory(struct s3_scan *scan, struct vfs_node *directory)
{
    scan->waiting = (struct vfs_node **)base_realloc(
        (void *)scan->waiting, (scan->waiting_count + 1) * sizeof(struct vfs_node *));
    scan->waiting[scan->waiting_count++] = vfs_node_ref(directory);
}

static void scan_end(struct s3_scan *scan, const struct vfs_result *result)
{
    vfs_done_fn *done = scan->done;
    void *arg = scan->arg;
    vfs_node_unref(scan->directory);
    for (size_t i = 0; i < scan->waiting_count; i++)
        vfs_node_unref(scan->waiting[i]);
    s3_scan_abandon(scan);
    done(arg, result);
}

static struct vfs_path current_path(const struct s3_scan *scan)
{
    return (struct vfs_path){.at = scan->directory,
                             .text = (const char *)buf_slice(&scan->ids).data + scan->at};
}

/* Advances the scan to the next upload, or ends it on an error. An upload that is gone, has changed
 * or is corrupt does not stop the scan. */
static void scan_on_upload_done(void *arg, const struct vfs_result *result)
{
    struct s3_scan *scan = arg;
    scan->at += strlen(current_path(scan).text) + 1;
    if (result->error == 0 || result->error == -ENOENT || result->error == -ECANCELED ||
        result->status == TOYSTORE_IO)
        scan_next(scan);
    else
        scan_end(scan, result);
}

static void scan_on_removed(void *arg, const struct vfs_result *result)
{
    struct s3_scan *scan = arg;
    if (result->error == 0 && scan->removed)
        ++*scan->removed;
    scan_on_upload_done(scan, result);
}

/* Without a trusted clock, the node's own must do. If it cannot be read, nothing is idle. */
static void scan_on_clock(void *arg, int error, const char *why, const struct trusted_time *time)
{
    struct s3_scan *scan = arg;
    const struct store_face *face = vfs_face(scan->vfs);
    (void)why;
    scan->knows_time = true;
    scan->now_ns = time ? time->earliest_ns : error == -ENOENT ? face->wall_ns(face->arg) : 0;
    scan_next(scan);
}

static void scan_on_inspected(void *arg, const struct vfs_result *upload)
{
    struct s3_scan *scan = arg;
    struct vfs_path path = current_path(scan);
    bool is_annex = upload->error == 0 && S_ISDIR(upload->attr.st_mode);
    const struct store_face *face = vfs_face(scan->vfs);
    if (upload->error == 0 && !scan->knows_time && is_idle_at(face->wall_ns(face->arg), upload)) {
        trusted_clock_read(face, scan_on_clock, scan);
        return;
    }
    if (is_annex)
        scan_add_directory(scan, upload->node);
    if (upload->error == 0 && !is_annex &&
        scan->visit(scan->arg, path.text, upload) == S3_SCAN_REMOVE)
        vfs_remove(scan->vfs, path, VFS_UNLINK,
                   &(struct vfs_condition){.if_version = upload->version}, scan_on_removed, scan);
    else
        scan_on_upload_done(scan, upload);
}

static void scan_on_listed(void *arg, const struct vfs_result *page)
{
    struct s3_scan *scan = arg;
    if (page->error < 0 && page->error != -ENOENT) {
        scan_end(scan, page);
        return;
    }
    scan->ids.size = scan->at = 0;
    scan->next = page->next;
    for (size_t i = 0; i < page->count; i++) {
        const char *id = page->entries[i].name;
        if (S_ISDIR(page->entries[i].attr.st_mode) ||
            strncmp(id, scan->prefix, strlen(scan->prefix)) == 0)
            buf_append(&scan->ids, id, strlen(id) + 1);
    }
    scan_next(scan);
}

static void scan_list(struct s3_scan *scan)
{
    vfs_list(scan->vfs, (struct vfs_path){.at = scan->directory}, scan->next, VFS_LIST_NAMES,
             scan_on_listed, scan);
}

static void scan_on_directory(void *arg, const struct vfs_result *result)
{
    struct s3_scan *scan = arg;
    if (result->error == 0)
        scan_add_directory(scan, result->node);
    if (result->error == 0 || result->error == -ENOENT) /* there has never been an upload */
        scan_next(scan);
    else
        scan_end(scan, result);
}

static void scan_next(struct s3_scan *scan)
{
    if (scan->at < scan->ids.size) {
        vfs_inspect(scan->vfs, current_path(scan), scan_on_inspected, scan);
    } else if (scan->next != 0) {
        scan_list(scan);
    } else if (scan->waiting_count > 0) {
        vfs_node_unref(scan->directory);
        scan->directory = scan->waiting[--scan->waiting_count];
        scan_list(scan);
    } else if (scan->hidden_at < scan->hidden.size) {
        const char *name = (const char *)buf_slice(&scan->hidden).data + scan->hidden_at;
        scan->hidden_at += strlen(name) + 1;
        vfs_hidden(scan->vfs, name, VFS_MISSING_FAILS, scan_on_directory, scan);
    } else {
        scan_end(scan, &(struct vfs_result){0});
    }
}

/* The names of the annexes of uploads start like that of the shared directory. This finds those of
 * removed buckets too. */
static void scan_on_hidden_names(void *arg, const struct vfs_result *page)
{
    struct s3_scan *scan = arg;
    for (size_t i = 0; i < page->count; i++) {
        const char *name = page->entries[i].name;
        if (strncmp(name, S3_UPLOADS_DIRECTORY, strlen(S3_UPLOADS_DIRECTORY)) == 0)
            buf_append(&scan->hidden, name, strlen(name) + 1);
    }
    if (page->error < 0)
        scan_end(scan, page);
    else if (page->next != 0)
        vfs_hidden_names(scan->vfs, page->next, scan_on_hidden_names, scan);
    else
        scan_next(scan);
}

static struct s3_scan *scan_new(struct vfs *vfs, const char *prefix, s3_scan_fn *visit,
                                vfs_done_fn *done, void *arg)
{
    struct s3_scan *scan = base_alloc(sizeof *scan);
    *scan =
        (struct s3_scan){.vfs = vfs, .prefix = prefix, .visit = visit, .done = done, .arg = arg};
    return scan;
}

struct s3_scan *s3_scan_uploads(struct vfs *vfs, const char *prefix, s3_scan_fn *visit,
                                vfs_done_fn *done, void *arg)
{
    struct s3_scan *scan = scan_new(vfs, prefix, visit, done, arg);
    vfs_hidden_names(vfs, 0, scan_on_hidden_names, scan);
    return scan;
}

struct s3_scan *s3_scan_bucket_uploads(struct vfs *vfs, struct vfs_node *bucket, const char *prefix,
                                       s3_scan_fn *visit, vfs_done_fn *done, void *arg)
{
    struct s3_scan *scan = scan_new(vfs, prefix, visit, done, arg);
    buf_append(&scan->hidden, S3_UPLOADS_DIRECTORY, sizeof S3_UPLOADS_DIRECTORY);
    vfs_annex(bucket, ANNEX_UPLOADS, VFS_MISSING_FAILS, scan_on_directory, scan);
    return scan;
}

/* ---- the periodic scan ---- */

struct suspects {
    /* Hashes of the versions of the uploads that were found idle. */
    uint64_t versions[SUSPECTS_MAX];
    size_t count;
};

struct expiry {
    struct store_face face;
    struct vfs *vfs;
    struct s3_scan *scan; /* the scan in progress; NULL between scans */
    struct suspects previous, current;
};

static enum s3_scan_action expiry_visit(void *arg, const char *id, const struct vfs_result *upload)
{
    struct expiry *expiry = arg;
    const struct toystore_op *op = &upload->version;
    uint64_t version = hash64_seeded(slice_of(op->session, sizeof op->session), op->sequence);
    (void)id;
    if (!s3_upload_is_idle(expiry->scan, upload))
        return S3_SCAN_KEEP;
    for (size_t i = 0; i < expiry->previous.count; i++)
        if (expiry->previous.versions[i] == version)
            return S3_SCAN_REMOVE;
    if (expiry->current.count < SUSPECTS_MAX)
        expiry->current.versions[expiry->current.count++] = version;
    return S3_SCAN_KEEP;
}

static void expiry_on_timer(void *arg);

static void expiry_on_scanned(void *arg, const struct vfs_result *result)
{
    struct expiry *expiry = arg;
    (void)result; /* the next scan tries again */
    expiry->scan = NULL;
    expiry->previous = expiry->current;
    expiry->current.count = 0;
    expiry->face.after(expiry->face.arg, SCAN_EVERY_MS, expiry_on_timer, expiry);
}

static void expiry_on_timer(void *arg)
{
    struct expiry *expiry = arg;
    expiry->scan = s3_scan_uploads(expiry->vfs, "", expiry_visit, expiry_on_scanned, expiry);
}

static void *expiry_create(const struct vfs_config *config)
{
    struct expiry *expiry = base_alloc(sizeof *expiry);
    expiry->face = config->face;
    expiry->vfs = vfs_new(config);
    expiry->face.after(expiry->face.arg, FIRST_SCAN_MS, expiry_on_timer, expiry);
    return expiry;
}

static void expiry_destroy(void *state)
{
    struct expiry *expiry = state;
    s3_scan_abandon(expiry->scan);
    vfs_abandon(expiry->vfs);
    free(expiry);
}

const struct s3_shared_kind s3_upload_expiry = {expiry_create, expiry_destroy};
