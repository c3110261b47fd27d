/* request: the lifetime of a FUSE request. It gets exactly one reply: the file layer's answer,
 * EINTR if its caller is being killed, or ETIMEDOUT from the sweep. If an answer comes after the
 * reply, the lookups, handle or lock that it carries are released. */
#include "mount/fuse/request.h"
#include "mount/calling_process.h"
#include "mount/mounted_snapshot.h"
#include "mount/snapshot_request_routing.h"

#include "base/buf.h"
#include "fs/core/store/fs_priv.h"
#include "embed/server_request_counters.h"
#include "embed/node_unresponsive_peers.h"

#include <stdlib.h>
#include <sys/statvfs.h>

enum { CALLER_CHECK_MS = 200, HIDDEN_GRACE_MS = 1000, SWEEP_GRACE_MS = 5000, STATFS_BLOCK = 4096 };
enum { LATE_MS = 500 }; /* half of the shortest -o timeout */

/* How long the kernel may cache the attributes that come with a lookup, in seconds. This saves
 * GETATTR requests between open and close; see inodes/attr_lease.c. */
#define ATTR_SECONDS ((double)FS_ATTR_MS / 1000)

/* ---- lifetime and interruption ---- */

static void mark_replied(struct request *request)
{
    request->req = NULL;
    list_remove(&request->link);
    if (request->timer)
        request->ops->face.cancel(request->ops->face.arg, request->timer);
    request->timer = 0;
}

/* Counts a request that is being answered, for `toystore top`. The wait for a lock is no latency,
 * and only the cluster's errors are failures. */
static void count_load(const struct request *request, const struct fs_answer *answer)
{
    const struct ops *ops = request->ops;
    bool failed = answer->error == -EIO || answer->error == -ETIMEDOUT ||
                  answer->error == -ENOSPC || answer->error == -EHOSTUNREACH;
    struct load_sample sample = {.end = failed ? LOAD_FAILED : LOAD_SUCCEEDED};
    if (!request->waits)
        sample.took_us = (ops->face.now_ns(ops->face.arg) - request->begun_ns) / 1000;
    if (answer->error == 0 && request->reply == REPLY_WRITE)
        sample.written_bytes = answer->size;
    for (size_t i = 0; answer->error == 0 && request->reply == REPLY_READ && i < answer->iov_count;
         i++)
        sample.read_bytes += answer->iov[i].iov_len;
    node_load_count(ops->node, LOAD_MOUNT, "", sample);
}

static void caller_check_schedule(struct request *request);

/* Polls an interrupted caller, and replies EINTR only if it is being killed: any other caller would
 * retry, although the first request still takes effect. The kernel reports only the first signal,
 * so we keep polling from then on.
 *
 * If the caller is hidden, a kill looks like any other signal. A request that changes nothing then
 * fails after a grace period; one that changes something must run to its end. */
static void caller_check_on_timer(void *arg)
{
    struct request *request = arg;
    request->timer = 0;
    request->interrupted_ms += CALLER_CHECK_MS;
    enum caller_state state = caller_state((uint32_t)fuse_req_ctx(request->req)->pid);
    if (state == CALLER_KILLED || (state == CALLER_HIDDEN && request->repeatable &&
                                   request->interrupted_ms >= HIDDEN_GRACE_MS)) {
        fuse_reply_err(request->req, EINTR);
        mark_replied(request);
    } else {
        caller_check_schedule(request);
    }
}

static void caller_check_schedule(struct request *request)
{
    struct store_face *face = &request->ops->face;
    request->timer = face->after(face->arg, CALLER_CHECK_MS, caller_check_on_timer, request);
}

static void request_on_interrupt(fuse_req_t req, void *arg)
{
    struct request *request = arg;
    if (request->waits) { /* cancel the wait; the caller may retry */
        fs_lock_cancel(request->fs, request);
        return;
    }
    if (request->req == req && request->timer == 0)
        caller_check_schedule(request);
}

struct request *request_begin(fuse_req_t req, enum reply reply, const struct fuse_file_info *file)
{
    struct ops *ops = fuse_req_userdata(req);
    struct request *request = base_alloc(sizeof *request);
    *request =
        (struct request){.ops = ops, .fs = ops->fs, .view = ops->view, .req = req, .reply = reply};
    if (file)
        request->file = *file;
    if (request->view)
        mounted_snapshot_request_begin(request->view);
    protocol_describe(ops->raw.data, ops->raw.size, &request->call);
    request->repeatable = ops->extra.repeatable;
    request->thread = (uint32_t)fuse_req_ctx(req)->pid;
    /* FORGET has no caller, and RELEASE or a writeback may name a thread that did not send it. */
    if (request->repeatable)
        dentry_cache_note_request(ops->dentries, request->thread);
    request->begun_ns = ops->face.now_ns(ops->face.arg);
    list_push_back(&ops->requests, &request->link);
    fuse_req_interrupt_func(req, request_on_interrupt, request);
    return request;
}

/* Logs a request that fails with `error`, if it has waited long enough to have met a deadline. */
static void log_if_late(const struct request *request, int error)
{
    const struct ops *ops = request->ops;
    const struct protocol_call *call = &request->call;
    if ((error != -EIO && error != -ETIMEDOUT) || request->waits)
        return;
    uint64_t waited_ms = (ops->face.now_ns(ops->face.arg) - request->begun_ns) / 1000000;
    if (waited_ms < LATE_MS)
        return;
    char cause[256];
    struct buf path = {0};
    fs_node_path(request->fs, call->node, &path);
    if (path.size > 0 && call->name[0] != '\0')
        buf_append(&path, "/", 1);
    buf_append(&path, call->name, strlen(call->name));
    node_describe_waits(ops->node, waited_ms, cause, sizeof cause);
    fs_log_late(snapshot_fs_present(ops->snapshots), call->operation, buf_slice(&path), waited_ms,
                cause);
    buf_free(&path);
}

void ops_sweep(struct ops *ops)
{
    uint64_t now_ns = ops->face.now_ns(ops->face.arg);
    uint64_t limit_ns = (uint64_t)(ops->timeout_ms + SWEEP_GRACE_MS) * 1000000;
    LIST_ITEMS (struct request, request, &ops->requests, link) {
        if (now_ns - request->begun_ns < limit_ns)
            break;
        if (request->waits || request->has_own_deadline ||
            fs_progress_ns(request->fs, request->call.node) + limit_ns > now_ns)
            continue;
        log_if_late(request, -ETIMEDOUT);
        count_load(request, &(struct fs_answer){.error = -ETIMEDOUT});
        fuse_reply_err(request->req, ETIMEDOUT);
        mark_replied(request);
    }
    fs_log_late_summary(ops->fs, false);
}

void ops_refuse(struct ops *ops, int error)
{
    LIST_ITEMS (struct request, request, &ops->requests, link) {
        fuse_reply_err(request->req, error);
        mark_replied(request);
    }
}

bool ops_have_replied(const struct ops *ops)
{
    return list_empty(&ops->requests);
}

void ops_park_lock_waits(struct ops *ops)
{
    /* A cancellation may answer other requests too, so each one starts from the oldest again. */
    for (struct list *link = ops->requests.next; link != &ops->requests;) {
        struct request *request = container_of(link, struct request, link);
        link = link->next;
        if (!request->waits || request->parks)
            continue;
        request->parks = true;
        if (fs_lock_cancel(request->fs, request))
            link = ops->requests.next;
        else /* it has not reached the queue yet, or has left it */
            request->parks = false;
    }
}

struct fs *fs_of(fuse_req_t req)
{
    return ((struct ops *)fuse_req_userdata(req))->fs;
}

struct fs_caller caller_of(fuse_req_t req)
{
    const struct ops *ops = fuse_req_userdata(req);
    const struct fuse_ctx *context = fuse_req_ctx(req);
    return (struct fs_caller){.uid = context->uid,
                              .gid = context->gid,
                              .pid = (uint32_t)context->pid,
                              .umask = context->umask,
                              .kills_set_id = ops->extra.kills_set_id};
}

/* ---- replies ---- */

uint64_t request_node(const struct request *request, uint64_t node)
{
    return node && request->view ? mounted_snapshot_kernel_node(request->view, node) : node;
}

uint32_t request_generation(const struct request *request, uint64_t node)
{
    if (request->view)
        return mounted_snapshot_generation(request->view, node, request->ops->generation);
    return ops_generation(request->ops, node);
}

uint64_t request_ino(const struct request *request, uint64_t ino)
{
    return request->view ? mounted_snapshot_ino(request->view, ino) : ino;
}

struct stat request_attr(const struct request *request, const struct stat *attr)
{
    struct stat shown = *attr;
    shown.st_ino = request_ino(request, attr->st_ino);
    return ops_attr(request->ops, &shown);
}

/* Returns how long the kernel may cache the attributes of the directory `node`. They let a path
 * walk use the directory's cached entries, so they must not outlast a revocation. */
static double directory_attr_seconds(const struct request *request, uint64_t node)
{
    bool blocked = request->view == NULL && dentry_cache_blocks(request->ops->dentries, node);
    return blocked ? 0 : ATTR_SECONDS;
}

static struct fuse_entry_param entry_of(const struct request *request,
                                        const struct fs_answer *answer)
{
    struct fuse_entry_param entry = {.ino = request_node(request, answer->node),
                                     .generation = request_generation(request, answer->node),
                                     .attr = request_attr(request, &answer->attr),
                                     .attr_timeout = answer->unsure ? 0 : ATTR_SECONDS};
    if (!S_ISDIR(answer->attr.st_mode) || answer->unsure || request->view)
        return entry;
    entry.attr_timeout = directory_attr_seconds(request, answer->node);
    if (request->parent != 0 && request->thread != 0 && !request->ops->is_handing_over)
        entry.entry_timeout = dentry_cache_grant(request->ops->dentries, request->parent,
                                                 answer->node, request->thread);
    return entry;
}

/* Replies with the attributes, and with how long the kernel may cache them. Only a directory's
 * attributes may be cached. A file's GETATTR comes from a program that has it open, and that may be
 * waiting for it to grow. The kernel applies the reply to a SETATTR even after a later
 * invalidation, so that reply is not cached either. */
static int reply_attr(const struct request *request, const struct stat *attr)
{
    bool cached = S_ISDIR(attr->st_mode) && request->repeatable;
    return fuse_reply_attr(request->req, attr,
                           cached ? directory_attr_seconds(request, request->node) : 0);
}

static void set_open(struct fuse_file_info *file, const struct fs_answer *answer)
{
    file->fh = answer->handle;
    file->direct_io = (answer->open & FS_OPEN_DIRECT) != 0;
    file->keep_cache = (answer->open & FS_OPEN_KEEP_CACHE) != 0;
    file->noflush = (answer->open & FS_OPEN_NO_FLUSH) != 0;
}

static void ignore_answer(void *arg, const struct fs_answer *answer)
{
    (void)arg;
    (void)answer;
}

/* Releases the lookups, handle and lock of an answer that the kernel did not receive, and drops
 * the pages that it has left out of date. */
static void undo_answer(struct request *request, const struct fs_answer *answer)
{
    struct fs *fs = request->fs;
    for (size_t i = 0; i < request->node_count; i++)
        fs_forget(fs, request->nodes[i], 1);
    if (request->changed != 0)
        fs_change_unacknowledged(snapshot_fs_present(request->ops->snapshots), request->changed);
    if (answer->error < 0)
        return;
    if (request->reply == REPLY_CREATE || request->reply == REPLY_OPEN)
        fs_release(fs, answer->handle, ignore_answer, NULL);
    if (request->reply == REPLY_CREATE || request->reply == REPLY_ENTRY)
        fs_forget(fs, answer->node, 1);
    if (request->reply == REPLY_RENAMED) {
        fs_rename_unacknowledged(fs, answer->node);
        fs_rename_unacknowledged(fs, answer->exchanged);
    }
    if (request->lock.type != FS_UNLOCK) { /* its process has ended */
        request->lock.type = FS_UNLOCK;
        fs_lock(fs, request->node, &request->lock, false, ignore_answer, NULL);
    }
}

/* Replies to STATFS with the total and free space and inodes. Without a quota on files, reports one
 * inode per block. */
static int reply_statfs(fuse_req_t req, const struct fs_answer *answer)
{
    struct statvfs st = {.f_bsize = STATFS_BLOCK,
                         .f_frsize = STATFS_BLOCK,
                         .f_blocks = answer->room_size / STATFS_BLOCK,
                         .f_bfree = answer->room_free / STATFS_BLOCK,
                         .f_namemax = TOYSTORE_COMPONENT_SIZE_MAX};
    st.f_bavail = st.f_bfree;
    st.f_files = answer->files ? answer->files : st.f_blocks;
    st.f_ffree = st.f_favail = answer->files ? answer->files_free : st.f_bfree;
    return fuse_reply_statfs(req, &st);
}

/* Replies to an extended attribute request with `bytes`, or with only their size if `buffer_size`
 * is 0, or with ERANGE if they do not fit. */
static int reply_xattr(fuse_req_t req, struct slice bytes, size_t buffer_size)
{
    if (buffer_size == 0)
        return fuse_reply_xattr(req, bytes.size);
    if (bytes.size > buffer_size)
        return fuse_reply_err(req, ERANGE);
    return fuse_reply_buf(req, (const char *)bytes.data, bytes.size);
}

/* Replies to LISTXATTR with the attribute names. Omits "system." names without -o acl. ACLs are
 * refused then (mount/fuse/ops.c), so a program that copies all listed attributes would fail. */
static int reply_xattr_names(struct request *request, struct slice returns_node)
{
    struct buf kept = {0};
    for (size_t at = 0; at < returns_node.size;) {
        const char *name = (const char *)returns_node.data + at;
        size_t size = strlen(name) + 1;
        if (request->ops->acl || strncmp(name, "system.", 7) != 0)
            buf_append(&kept, name, size);
        at += size;
    }
    int result = reply_xattr(request->req, buf_slice(&kept), request->room);
    buf_free(&kept);
    return result;
}

/* Replies to GETLK with the conflicting lock, or with F_UNLCK if there is none. A length of 0 means
 * up to the end of the file. */
static int reply_lock(fuse_req_t req, const struct fs_lock *lock)
{
    struct flock found = {.l_type = F_UNLCK, .l_whence = SEEK_SET};
    if (lock->type != FS_UNLOCK)
        found.l_type = lock->type == FS_LOCK_SHARED ? F_RDLCK : F_WRLCK;
    found.l_start = (off_t)lock->first;
    if (lock->last != UINT64_MAX)
        found.l_len = (off_t)(lock->last - lock->first + 1);
    found.l_pid = (pid_t)lock->pid;
    return fuse_reply_lock(req, &found);
}

static int reply(struct request *request, const struct fs_answer *answer)
{
    fuse_req_t req = request->req;
    struct fuse_entry_param entry;
    struct stat attr;
    if (answer->error < 0)
        return fuse_reply_err(req, -answer->error);
    switch (request->reply) {
    case REPLY_ENTRY:
        entry = entry_of(request, answer);
        return fuse_reply_entry(req, &entry);
    case REPLY_ATTR:
        attr = request_attr(request, &answer->attr);
        return reply_attr(request, &attr);
    case REPLY_OPEN:
        set_open(&request->file, answer);
        return fuse_reply_open(req, &request->file);
    case REPLY_CREATE:
        entry = entry_of(request, answer);
        set_open(&request->file, answer);
        return fuse_reply_create(req, &entry, &request->file);
    case REPLY_WRITE:
        return fuse_reply_write(req, answer->size);
    case REPLY_READ:
        return fuse_reply_iov(req, answer->iov, (int)answer->iov_count);
    case REPLY_TEXT:
        return fuse_reply_readlink(req, answer->text);
    case REPLY_STATFS:
        return reply_statfs(req, answer);
    case REPLY_SEEK:
        return fuse_reply_lseek(req, (off_t)answer->offset);
    case REPLY_LOCK:
        return reply_lock(req, &answer->lock);
    case REPLY_XATTR:
        return reply_xattr(req, answer->bytes, request->room);
    case REPLY_XATTR_NAMES:
        return reply_xattr_names(request, answer->bytes);
    case REPLY_DIR:
    case REPLY_DIR_PLUS:
        return fuse_reply_buf(req, request->entries, request->entries_used);
    case REPLY_RENAMED:
        dentry_cache_note_rename(request->ops->dentries, &request->rename->from,
                                 &request->rename->to, request->rename->exchange, request->thread);
        break;
    case REPLY_ERROR:
        break;
    }
    return fuse_reply_err(req, 0);
}

static void request_end(struct request *request, const struct fs_answer *answer)
{
    if (request->req && request->view && request->reply != REPLY_ERROR &&
        mounted_snapshot_gone(request->view)) {
        fuse_reply_err(request->req, ESTALE);
        mark_replied(request);
    }
    if (request->req == NULL) {
        undo_answer(request, answer);
    } else if (request->parks && answer->error == -EINTR && !fuse_req_interrupted(request->req)) {
        buf_append(&request->ops->parked, request->raw->data, request->raw->size);
        fuse_reply_none(request->req);
        mark_replied(request);
    } else {
        log_if_late(request, answer->error);
        count_load(request, answer);
        if (reply(request, answer) == -ENOENT)
            undo_answer(request, answer);
        mark_replied(request);
    }
    if (request->view)
        mounted_snapshot_request_end(request->view);
    blob_unref(&request->raw);
    free(request->entries);
    free(request->nodes);
    free(request->rename);
    free(request->kept);
    free(request);
}

static void send_deferred_reply(void *arg)
{
    struct request *request = arg;
    request_end(request, request->kept);
}

static void request_on_held(void *arg, int error)
{
    (void)error;
    send_deferred_reply(arg);
}

/* Sends the file layer's answer to the kernel, and frees the request. With -o export, the kernel
 * can make an NFS handle of any node that it gets, so a reply with a node waits for
 * fs_export_node(). */
void request_done(void *arg, const struct fs_answer *answer)
{
    struct request *request = arg;
    bool returns_node = request->reply == REPLY_ENTRY || request->reply == REPLY_CREATE;
    /* The snapshot must be held before an open returns, or the stat of a --root directory. */
    bool enters = request->reply == REPLY_OPEN || request->reply == REPLY_ATTR;
    if (request->view && enters && answer->error == 0 &&
        mounted_snapshot_wait_hold(request->view, request_on_held, request)) {
        request->kept = base_copy(answer, sizeof *answer);
        return;
    }
    if (!request->ops->exports || !returns_node || answer->error < 0) {
        request_end(request, answer);
        return;
    }
    request->kept = base_copy(answer, sizeof *answer);
    fs_export_node(request->fs, answer->node, send_deferred_reply, request);
}
