/* The handlers of FUSE requests. Each translates a kernel request into a call of the file layer
 * (requests/fs.h), whose answer mount/fuse/request.c sends as the reply. */
#include "mount/calling_process.h"
#include "mount/cluster_identity_xattr.h"
#include "mount/fuse/device.h"
#include "mount/fuse/request.h"
#include "mount/snapshot_request_routing.h"
#include "fs/core/requests/dir_usage.h"
#include "fs/core/store/acl.h"
#include "fs/core/store/keys.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <sys/file.h>

void ops_init(struct ops *ops)
{
    list_init(&ops->requests);
}

struct stat ops_attr(struct ops *ops, const struct stat *attr)
{
    struct stat seen = *attr;
    if (ops->small_numbers)
        seen.st_ino = ino32_small(&ops->inodes, attr->st_ino);
    return seen;
}

uint32_t ops_generation(const struct ops *ops, uint64_t node)
{
    if (node == FS_ROOT)
        return 0;
    uint32_t lasting = fs_generation(ops->fs, node);
    return lasting ? lasting : ops->generation;
}

/* ---- requests ---- */

static void op_init(void *userdata, struct fuse_conn_info *conn)
{
    const struct ops *ops = userdata;
    conn->max_write = (unsigned)min_u64(conn->max_write, DEVICE_WRITE_MAX);
    if (ops->locks == LOCKS_LOCAL)
        conn->want &= ~(unsigned)(FUSE_CAP_POSIX_LOCKS | FUSE_CAP_FLOCK_LOCKS);
    if (ops->acl) /* the umask does not count where a directory has a default ACL */
        conn->want |= FUSE_CAP_POSIX_ACL | FUSE_CAP_DONT_MASK;
    if (ops->exports)
        conn->want |= FUSE_CAP_EXPORT_SUPPORT;
    /* Pages are kept by version at OPEN, not by times. A writeback cache would lose O_APPEND and
     * hide errors. The kernel's own guess who wants readdirplus misses a reader whose names it
     * knows already; listing/readdir_plus.c sees better who looks at what it reads. */
    conn->want &= ~(unsigned)(FUSE_CAP_READDIRPLUS_AUTO | FUSE_CAP_AUTO_INVAL_DATA |
                              FUSE_CAP_WRITEBACK_CACHE | FUSE_CAP_SPLICE_READ |
                              FUSE_CAP_SPLICE_WRITE | FUSE_CAP_SPLICE_MOVE);
    conn->max_background = 128;
    conn->congestion_threshold = 96;
    conn->time_gran = 1;
}

/* "." and ".." the kernel asks for where it has a handle, and no name. */
static void op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) {
        (name[1] ? fs_lookup_parent : fs_lookup_node)(fs_of(req), parent, request_done,
                                                      request_begin(req, REPLY_ENTRY, NULL));
        return;
    }
    struct request *request = request_begin(req, REPLY_ENTRY, NULL);
    request->parent = parent;
    fs_lookup(request->fs, parent, name, caller_of(req), request_done, request);
}

static void op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t count)
{
    struct ops *ops = fuse_req_userdata(req);
    snapshot_fs_forget(ops->snapshots, ino, count);
    fuse_reply_none(req);
}

static void op_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets)
{
    struct ops *ops = fuse_req_userdata(req);
    for (size_t i = 0; i < count; i++)
        snapshot_fs_forget(ops->snapshots, forgets[i].ino, forgets[i].nlookup);
    fuse_reply_none(req);
}

/* Starts a GETATTR once the kernel has no outdated entry in that directory, because the reply lets
 * a path walk use those entries (dentry_cache.c). */
static void getattr_start(void *arg, int error)
{
    struct request *request = arg;
    struct dentry_cache *dentries = request->ops->dentries;
    if (error < 0)
        request_done(request, &(struct fs_answer){.error = error});
    else if (request->view == NULL && dentry_cache_blocks(dentries, request->node))
        dentry_cache_wait(dentries, request->node, getattr_start, request);
    else
        fs_getattr(request->fs, request->node, request->file.fh, request_done, request);
}

static void op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *file)
{
    struct request *request = request_begin(req, REPLY_ATTR, file);
    request->node = ino;
    getattr_start(request, 0);
}

static unsigned set_of(int to_set)
{
    static const struct {
        int fuse;
        unsigned ours;
    } bits[] = {{FUSE_SET_ATTR_MODE, FS_SET_MODE},
                {FUSE_SET_ATTR_UID, FS_SET_UID},
                {FUSE_SET_ATTR_GID, FS_SET_GID},
                {FUSE_SET_ATTR_SIZE, FS_SET_SIZE},
                {FUSE_SET_ATTR_ATIME, FS_SET_ATIME},
                {FUSE_SET_ATTR_MTIME, FS_SET_MTIME},
                {FUSE_SET_ATTR_ATIME_NOW, FS_SET_ATIME_NOW},
                {FUSE_SET_ATTR_MTIME_NOW, FS_SET_MTIME_NOW}};
    unsigned set = 0;
    for (size_t i = 0; i < ARRAY_COUNT(bits); i++)
        if (to_set & bits[i].fuse)
            set |= bits[i].ours;
    return set;
}

/* Like request_begin(), for a request that changes the data or size of the file `ino`. */
static struct request *change_begin(fuse_req_t req, enum reply reply, fuse_ino_t ino)
{
    struct request *request = request_begin(req, reply, NULL);
    request->changed = ino;
    return request;
}

static void op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set,
                       struct fuse_file_info *file)
{
    fs_setattr(fs_of(req), ino, file ? file->fh : 0, attr, set_of(to_set), caller_of(req),
               request_done, change_begin(req, REPLY_ATTR, to_set & FUSE_SET_ATTR_SIZE ? ino : 0));
}

static void op_readlink(fuse_req_t req, fuse_ino_t ino)
{
    fs_readlink(fs_of(req), ino, request_done, request_begin(req, REPLY_TEXT, NULL));
}

static void op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev)
{
    fs_mknod(fs_of(req), parent, name, mode, rdev, caller_of(req), request_done,
             request_begin(req, REPLY_ENTRY, NULL));
}

static void op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
    fs_mkdir(fs_of(req), parent, name, mode, caller_of(req), request_done,
             request_begin(req, REPLY_ENTRY, NULL));
}

static void op_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name)
{
    fs_symlink(fs_of(req), parent, name, target, caller_of(req), request_done,
               request_begin(req, REPLY_ENTRY, NULL));
}

static void op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    fs_unlink(fs_of(req), parent, name, request_done, request_begin(req, REPLY_ERROR, NULL));
}

static void op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    fs_rmdir(fs_of(req), parent, name, request_done, request_begin(req, REPLY_ERROR, NULL));
}

/* Fails the request with EXDEV, and returns true, if `other` is in a snapshot. `other` is the
 * second node of a rename or a link; the one that the kernel names first is in the live file
 * system. */
static bool refuse_if_in_snapshot(fuse_req_t req, fuse_ino_t other)
{
    if (!snapshot_fs_has(fs_of(req), other))
        return false;
    fuse_reply_err(req, EXDEV);
    return true;
}

static void op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent,
                      const char *new_name, unsigned flags)
{
    if (refuse_if_in_snapshot(req, new_parent))
        return;
    struct request *request = request_begin(req, REPLY_RENAMED, NULL);
    const struct request_rename rename = {dentry_name_of(parent, slice_str(name)),
                                          dentry_name_of(new_parent, slice_str(new_name)),
                                          .exchange = (flags & FS_RENAME_EXCHANGE) != 0};
    request->rename = base_copy(&rename, sizeof rename);
    fs_rename(request->fs, parent, name, new_parent, new_name, flags, request_done, request);
}

static void op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char *name)
{
    if (refuse_if_in_snapshot(req, ino))
        return;
    fs_link(fs_of(req), ino, parent, name, request_done, request_begin(req, REPLY_ENTRY, NULL));
}

/* It wants nothing but the kernel's part of a close: the file layer does not know of it. */
static bool is_writer_back(fuse_req_t req)
{
    const struct ops *ops = fuse_req_userdata(req);
    pid_t caller = fuse_req_ctx(req)->pid; /* 0: of another namespace */
    return caller != 0 && caller == ops->writer_back;
}

static void op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *file)
{
    if (is_writer_back(req)) {
        file->keep_cache = true;
        fuse_reply_open(req, file);
        return;
    }
    struct request *request = request_begin(req, REPLY_OPEN, file);
    if (request->view == NULL) /* the reply makes the kernel truncate or discard its pages */
        request->changed = ino;
    fs_open(fs_of(req), ino, file->flags & ~FS_OPEN_WHOLE, caller_of(req), request_done, request);
}

static void op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
                      struct fuse_file_info *file)
{
    const struct ops *ops = fuse_req_userdata(req);
    if (ops->extra.tmpfile) {
        fs_tmpfile(ops->fs, parent, mode, file->flags, caller_of(req), request_done,
                   request_begin(req, REPLY_CREATE, file));
        return;
    }
    fs_create(fs_of(req), parent, name, mode, file->flags, caller_of(req), request_done,
              request_begin(req, REPLY_CREATE, file));
}

static void op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t offset,
                    struct fuse_file_info *file)
{
    (void)ino;
    fs_read(fs_of(req), file->fh, (uint64_t)offset, size, request_done,
            request_begin(req, REPLY_READ, NULL));
}

static void op_write(fuse_req_t req, fuse_ino_t ino, const char *data, size_t size, off_t offset,
                     struct fuse_file_info *file)
{
    struct fs_caller caller = caller_of(req);
    caller.writes_back = file->writepage;
    fs_write(fs_of(req), file->fh, (uint64_t)offset, slice_of(data, size), file->flags, caller,
             request_done, change_begin(req, REPLY_WRITE, ino));
}

/* The request is routed by its source, which may be in a snapshot; a writable file never is. After
 * EOPNOTSUPP the kernel copies the range itself, with READ and WRITE. */
static void op_copy_file_range(fuse_req_t req, fuse_ino_t from_ino, off_t from_offset,
                               struct fuse_file_info *from_file, fuse_ino_t to_ino, off_t to_offset,
                               struct fuse_file_info *to_file, size_t size, int flags)
{
    const struct ops *ops = fuse_req_userdata(req);
    struct fs_position from = {ops->fs, from_file->fh, (uint64_t)from_offset};
    struct fs_position to = {snapshot_fs_present(ops->snapshots), to_file->fh, (uint64_t)to_offset};
    struct fs_caller caller = caller_of(req);
    (void)from_ino;
    caller.kills_set_id = caller.uid != 0;
    if (flags != 0 || snapshot_fs_has(to.fs, to_ino) || !fs_copy_may_share(from, to, size))
        fuse_reply_err(req, EOPNOTSUPP);
    else
        fs_copy_range(from, to, size, caller, request_done, change_begin(req, REPLY_WRITE, to_ino));
}

static void op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *file)
{
    (void)ino;
    if (file->fh == 0) { /* see is_writer_back */
        fuse_reply_err(req, 0);
        return;
    }
    fs_flush_by(fs_of(req), file->fh, file->lock_owner, caller_of(req).pid, request_done,
                request_begin(req, REPLY_ERROR, NULL));
}

static void op_fsync(fuse_req_t req, fuse_ino_t ino, int data_only, struct fuse_file_info *file)
{
    (void)ino;
    (void)data_only;
    fs_fsync(fs_of(req), file->fh, request_done, request_begin(req, REPLY_ERROR, NULL));
}

static void op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t offset, off_t size,
                         struct fuse_file_info *file)
{
    fs_allocate(fs_of(req), file->fh, mode, (uint64_t)offset, (uint64_t)size, caller_of(req),
                request_done, change_begin(req, REPLY_ERROR, ino));
}

/* The kernel handles the other kinds of seek. Holes are whole sectors, as on a local file system:
 * with smaller ones, `tar --sparse` writes a corrupt archive. */
static void op_lseek(fuse_req_t req, fuse_ino_t ino, off_t offset, int whence,
                     struct fuse_file_info *file)
{
    enum { SECTOR_SIZE = 512 };
    (void)ino;
    if (offset < 0)
        fuse_reply_err(req, ENXIO);
    else if (whence != SEEK_DATA && whence != SEEK_HOLE)
        fuse_reply_err(req, EINVAL);
    else
        fs_seek(fs_of(req), file->fh, (uint64_t)offset, whence, SECTOR_SIZE, request_done,
                request_begin(req, REPLY_SEEK, NULL));
}

static void op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *file)
{
    (void)ino;
    fs_release(fs_of(req), file->fh, request_done, request_begin(req, REPLY_ERROR, NULL));
}

/* ---- directories ---- */

static void op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *file)
{
    fs_opendir(fs_of(req), ino, caller_of(req), request_done, request_begin(req, REPLY_OPEN, file));
}

static size_t add_plain(struct request *request, char *at, size_t room, const char *name,
                        const struct fs_entry *entry, uint64_t next)
{
    struct stat attr = request_attr(request, &entry->attr);
    return fuse_add_direntry(request->req, at, room, name, &attr, (off_t)next);
}

/* A node of 0 in readdirplus says that the kernel must look the name up. */
static size_t add_plus(struct request *request, char *at, size_t room, const char *name,
                       const struct fs_entry *entry, uint64_t next)
{
    double valid = (double)entry->valid_us / 1e6;
    struct fuse_entry_param param = {.ino = request_node(request, entry->node),
                                     .generation = request_generation(request, entry->node),
                                     .attr = request_attr(request, &entry->attr),
                                     .attr_timeout = valid,
                                     .entry_timeout = valid};
    return fuse_add_direntry_plus(request->req, at, room, name, &param, (off_t)next);
}

static bool add_entry(void *arg, const char *name, const struct fs_entry *entry, uint64_t next)
{
    struct request *request = arg;
    if (request->req == NULL)
        return false;
    bool plus = request->reply == REPLY_DIR_PLUS;
    size_t room = request->room - request->entries_used;
    char *at = request->entries + request->entries_used;
    if (request->ops->small_numbers)
        next = ino32_small(&request->ops->offsets, next);
    size_t size = (plus ? add_plus : add_plain)(request, at, room, name, entry, next);
    if (size > room)
        return false;
    request->entries_used += size;
    if (entry->node)
        request->nodes[request->node_count++] = entry->node;
    return true;
}

/* What a readdirplus entry takes at least. */
enum { ENTRY_PLUS_SIZE_MIN = 152 };

/* Listings omit .toystore. To resolve the handle of a directory, however, the kernel must find each
 * ancestor in the listing of its parent. */
static void add_control_directory(struct request *request)
{
    struct fs_entry entry = {
        .attr = {.st_ino = ino_of_key(slice_str(NAMES_RESERVED)), .st_mode = S_IFDIR}};
    add_entry(request, NAMES_RESERVED, &entry, 1);
}

static void read_directory(fuse_req_t req, enum reply reply, fuse_ino_t ino, size_t size,
                           off_t offset, uint64_t fh)
{
    struct request *request = request_begin(req, reply, NULL);
    request->entries = base_alloc(size);
    request->room = size;
    if (request->ops->small_numbers)
        offset = (off_t)ino32_large(&request->ops->offsets, (uint64_t)offset);
    unsigned plus = 0;
    if (reply == REPLY_DIR_PLUS) {
        plus = (unsigned)(size / ENTRY_PLUS_SIZE_MIN) + 1;
        request->nodes = base_alloc(plus * sizeof *request->nodes);
    }
    if (request->ops->extra.seeks_name && ino == FS_ROOT && request->view == NULL && offset == 0)
        add_control_directory(request);
    fs_readdir(request->fs, fh, (uint64_t)offset, plus, add_entry, request_done, request);
}

static void op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t offset,
                       struct fuse_file_info *file)
{
    read_directory(req, REPLY_DIR, ino, size, offset, file->fh);
}

static void op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t offset,
                           struct fuse_file_info *file)
{
    read_directory(req, REPLY_DIR_PLUS, ino, size, offset, file->fh);
}

static void op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *file)
{
    (void)ino;
    fs_releasedir(fs_of(req), file->fh);
    fuse_reply_err(req, 0);
}

static void op_fsyncdir(fuse_req_t req, fuse_ino_t ino, int data_only, struct fuse_file_info *file)
{
    (void)ino;
    fs_fsyncdir(fs_of(req), file->fh, !data_only, request_done,
                request_begin(req, REPLY_ERROR, NULL));
}

/* ---- the whole ---- */

/* A client has no disk: the cluster's is told as large and half empty, so that nobody refuses to
 * write before asking. */
static void op_statfs(fuse_req_t req, fuse_ino_t ino)
{
    fs_statfs_at(fs_of(req), ino, request_done, request_begin(req, REPLY_STATFS, NULL));
}

/* ---- extended attributes ---- */

/* Without -o acl nobody enforces an access control list: it is refused, and nothing is asked. There
 * are no other attributes of the system. */
static bool refuses(fuse_req_t req, const char *name)
{
    const struct ops *ops = fuse_req_userdata(req);
    if (strncmp(name, "system.", 7) != 0 ||
        (ops->acl && (strcmp(name, ACL_ACCESS) == 0 || strcmp(name, ACL_DEFAULT) == 0)))
        return false;
    fuse_reply_err(req, EOPNOTSUPP);
    return true;
}

static void op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value,
                        size_t size, int flags)
{
    const struct ops *ops = fuse_req_userdata(req);
    if (refuses(req, name))
        return;
    flags |= ops->extra.kills_set_gid ? FS_XATTR_KILLS_SET_GID : 0;
    fs_setxattr(ops->fs, ino, name, slice_of(value, size), flags, request_done,
                request_begin(req, REPLY_ERROR, NULL));
}

static void answer_identity(struct request *request, fuse_ino_t node)
{
    const struct ops *ops = request->ops;
    uint64_t number = fs_inode_number(request->fs, node);
    char *json =
        number ? identity_json(ops->node, ops->secret_file, request_ino(request, number)) : NULL;
    struct fs_answer answer = {.error = number == 0 ? -ESTALE : -EIO};
    if (json)
        answer = (struct fs_answer){.bytes = slice_str(json)};
    request_done(request, &answer);
    free(json);
}

static void op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
    if (refuses(req, name))
        return;
    struct request *request = request_begin(req, REPLY_XATTR, NULL);
    request->room = size;
    request->has_own_deadline = dir_usage_is_xattr(name);
    if (strcmp(name, IDENTITY_XATTR) == 0)
        answer_identity(request, ino);
    else
        fs_getxattr(request->fs, ino, name, request_done, request);
}

static void op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size)
{
    struct request *request = request_begin(req, REPLY_XATTR_NAMES, NULL);
    request->room = size;
    fs_listxattr(request->fs, ino, request_done, request);
}

static void op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name)
{
    if (!refuses(req, name))
        fs_removexattr(fs_of(req), ino, name, request_done, request_begin(req, REPLY_ERROR, NULL));
}

/* ---- locks ---- */

/* The kernel's numbers end where a file may end. */
static struct fs_lock lock_from(const struct flock *lock, const struct fuse_file_info *file)
{
    struct fs_lock from = {.owner = file->lock_owner, .handle = file->fh, .last = UINT64_MAX};
    from.type = lock->l_type == F_UNLCK   ? FS_UNLOCK
                : lock->l_type == F_RDLCK ? FS_LOCK_SHARED
                                          : FS_LOCK_EXCLUSIVE;
    from.first = (uint64_t)lock->l_start;
    if (lock->l_len > 0)
        from.last = from.first + (uint64_t)lock->l_len - 1;
    from.pid = (uint32_t)lock->l_pid;
    return from;
}

static void op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *file,
                     struct flock *lock)
{
    struct fs_lock wanted = lock_from(lock, file);
    fs_lock_test(fs_of(req), ino, &wanted, request_done, request_begin(req, REPLY_LOCK, NULL));
}

static void set_lock(fuse_req_t req, fuse_ino_t ino, const struct fs_lock *lock, bool waits)
{
    struct request *request = request_begin(req, REPLY_ERROR, NULL);
    request->node = ino;
    request->lock = *lock;
    request->waits = waits;
    request->raw = waits ? blob_copy(request->ops->raw) : NULL;
    if (waits && fuse_req_interrupted(req)) /* before it could wait */
        request_done(request, &(struct fs_answer){.error = -EINTR});
    else if (request->ops->is_ending && lock->type != FS_UNLOCK) /* the unmount would wait for it */
        request_done(request, &(struct fs_answer){.error = -ENOLCK});
    else
        fs_lock(request->fs, ino, lock, waits, request_done, request);
}

static void op_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *file,
                     struct flock *lock, int wait)
{
    struct fs_lock wanted = lock_from(lock, file);
    wanted.pid = process_of(wanted.pid ? wanted.pid : caller_of(req).pid);
    set_lock(req, ino, &wanted, wait != 0);
}

static void op_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *file, int op)
{
    struct fs_lock wanted = {.flock = true,
                             .owner = file->lock_owner,
                             .handle = file->fh,
                             .last = UINT64_MAX,
                             .pid = process_of(caller_of(req).pid)};
    wanted.type = op & LOCK_UN ? FS_UNLOCK : op & LOCK_EX ? FS_LOCK_EXCLUSIVE : FS_LOCK_SHARED;
    set_lock(req, ino, &wanted, (op & LOCK_NB) == 0);
}

const struct fuse_lowlevel_ops ops_table = {
    .init = op_init,
    .lookup = op_lookup,
    .forget = op_forget,
    .forget_multi = op_forget_multi,
    .getattr = op_getattr,
    .setattr = op_setattr,
    .readlink = op_readlink,
    .mknod = op_mknod,
    .mkdir = op_mkdir,
    .symlink = op_symlink,
    .unlink = op_unlink,
    .rmdir = op_rmdir,
    .rename = op_rename,
    .link = op_link,
    .open = op_open,
    .create = op_create,
    .read = op_read,
    .write = op_write,
    .copy_file_range = op_copy_file_range,
    .flush = op_flush,
    .fsync = op_fsync,
    .fallocate = op_fallocate,
    .lseek = op_lseek,
    .release = op_release,
    .opendir = op_opendir,
    .readdir = op_readdir,
    .readdirplus = op_readdirplus,
    .releasedir = op_releasedir,
    .fsyncdir = op_fsyncdir,
    .statfs = op_statfs,
    .setxattr = op_setxattr,
    .getxattr = op_getxattr,
    .listxattr = op_listxattr,
    .removexattr = op_removexattr,
    .getlk = op_getlk,
    .setlk = op_setlk,
    .flock = op_flock,
};
