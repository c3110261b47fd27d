/* kernel_cache: the attributes that the kernel gets for an inode, and the invalidation of its
 * cached attributes and pages. */
#include "fs/core/inodes/inode.h"
#include "fs/core/store/acl.h"

#include "base/hash.h"

#include <stdlib.h>

static struct timespec timespec_of(int64_t ns)
{
    struct timespec time = {.tv_sec = ns / 1000000000, .tv_nsec = ns % 1000000000};
    if (time.tv_nsec < 0) {
        time.tv_nsec += 1000000000;
        time.tv_sec--;
    }
    return time;
}

/* Returns st_ino. A sibling has its own, or cp would take it for the file that it is to replace. */
static uint64_t number_of(const struct inode *inode)
{
    if (inode == inode->fs->root)
        return FS_ROOT;
    if (inode->control != CONTROL_NONE)
        return ino_of_key(inode_key(inode));
    if (inode->number != 0)
        return inode->number;
    return ino_of(inode->seen.sibling ? &inode->seen.op : &inode->seen.file);
}

static bool content_loaded(const struct inode *inode)
{
    return inode->content && inode->content->loaded;
}

uint64_t inode_stored(const struct inode *inode)
{
    const struct content *content = content_loaded(inode) ? inode->content : NULL;
    bool large = content ? !content_small(content) : inode->seen.kind == TOYSTORE_REFERENCE;
    if (!large) /* an inline file has no holes in the store */
        return content ? content->view.attributes.size : inode->seen.attributes.size;
    return content ? content->view.extents.bytes : inode->seen.stored;
}

/* The kernel may have dirty pages, and `tar -S` takes a file without blocks for one hole. */
static bool may_fill_only_hole(const struct inode *inode)
{
    return inode->mappers > 0 && content_loaded(inode) && inode_stored(inode) == 0 &&
           inode->content->view.attributes.size > 0;
}

/* Returns true for a directory whose entries change without a stored time. An NFS client keeps a
 * listing for as long as the directory's times stay the same. */
static bool has_untimed_changes(const struct inode *inode)
{
    return inode->control == CONTROL_AT || inode->control == CONTROL_CONFLICTS;
}

void inode_stat(const struct inode *inode, struct stat *attr)
{
    const struct content *content = content_loaded(inode) ? inode->content : NULL;
    const struct toystore_attributes *from =
        content ? &content->view.attributes : &inode->seen.attributes;
    const struct image *access = content && !inode_holds_old_version(inode) ? &content->view : NULL;
    const struct toystore_attributes *owner =
        access ? &access->attributes : &inode->seen.attributes;
    int64_t mtime_ns = from->mtime_ns, ctime_ns = from->ctime_ns;
    if (S_ISDIR(from->mode) && !inode_is_unlinked(inode)) {
        mtime_ns = dir_times_effective_mtime(inode->fs, inode_prefix(inode), mtime_ns);
        ctime_ns = dir_times_effective(inode->fs, inode_prefix(inode), ctime_ns);
    }
    if (inode->fs->config.exports && has_untimed_changes(inode))
        mtime_ns = ctime_ns = fs_wall_ns(inode->fs);
    unsigned links = inode->seen.links;
    if (links == 0 && !inode_is_unlinked(inode))
        links = 1;
    *attr = (struct stat){
        .st_ino = number_of(inode),
        .st_mode = inode_shown_mode(inode, access),
        .st_nlink = links,
        .st_uid = owner->uid,
        .st_gid = owner->gid,
        .st_rdev = S_ISREG(from->mode) ? 0 : from->rdev, /* a file's rdev describes holes */
        .st_size = (off_t)from->size,
        .st_blksize = 4096,
        .st_blocks = (blkcnt_t)((inode_stored(inode) + 511) / 512),
        .st_atim = timespec_of(from->atime_ns),
        .st_mtim = timespec_of(mtime_ns),
        .st_ctim = timespec_of(ctime_ns)};
    if (inode->seen.sibling)
        attr->st_mode &= ~(mode_t)0222;
    if (may_fill_only_hole(inode))
        attr->st_blocks = 1;
}

static uint64_t version_of(const struct inode *inode)
{
    const struct seen *seen = &inode->seen;
    struct toystore_op ops[2] = {seen->file,
                                 op_none(&seen->record_op) ? seen->op : seen->record_op};
    return content_loaded(inode) ? content_version(inode->content)
                                 : hash64(slice_of(ops, sizeof ops)) | 1;
}

static uint64_t access_of(const struct stat *attr)
{
    uint32_t fields[3] = {attr->st_mode, attr->st_uid, attr->st_gid};
    return hash64(slice_of(fields, sizeof fields)) | 1;
}

/* Updates kernel.last_access or kernel.last_acl, and records the time of a change. */
static void note_permissions(struct inode *inode, uint64_t *last, uint64_t hash)
{
    if (*last != 0 && *last != hash)
        inode->kernel.changed_ns = fs_clock_ns(inode->fs);
    *last = hash;
}

static void fill_reply(struct inode *inode, bool may_be_discarded, struct stat *attr)
{
    inode_stat(inode, attr);
    inode->told = version_of(inode);
    inode->kernel.size_min = min_u64(inode->kernel.size_min, (uint64_t)attr->st_size);
    inode->kernel.size_has_expired = false;
    note_permissions(inode, &inode->kernel.last_access, access_of(attr));
    if (may_be_discarded)
        return;
    inode->kernel.size = (uint64_t)attr->st_size;
    inode->kernel.access = access_of(attr);
}

void inode_reply_attr(struct inode *inode, struct stat *attr)
{
    fill_reply(inode, false, attr);
}

void inode_reply_own_access(struct inode *inode, struct stat *attr)
{
    inode->kernel.last_access = 0;
    fill_reply(inode, false, attr);
}

/* Fills `attr` for a reply to a request that arrived at `asked_ns`, with the earlier link count if
 * the request raced with an unlink. The kernel decrements its link count when the unlinking thread
 * gets the reply, and refuses link() at zero. So a request from before the reply gets the old
 * count; if its own reply comes after the decrement, the kernel ignores it. */
void inode_reply_attr_since(struct inode *inode, uint64_t asked_ns, struct stat *attr)
{
    fill_reply(inode, inode->dropping > 0 || asked_ns <= inode->kernel.notified_ns, attr);
    if (asked_ns < inode->unlinked_ns)
        attr->st_nlink = inode->links_before;
}

void inode_note_resized(struct inode *inode, uint64_t size)
{
    inode->kernel.size = inode->kernel.size_min = size;
}

void inode_note_extended(struct inode *inode, uint64_t end)
{
    inode->kernel.size = max_u64(inode->kernel.size, end);
    inode->kernel.size_min = max_u64(inode->kernel.size_min, end);
}

static uint64_t acl_hash(struct slice acl)
{
    return hash64(acl) | 1;
}

void inode_note_acl(struct inode *inode, struct slice acl)
{
    inode->kernel.acl = acl_hash(acl);
    note_permissions(inode, &inode->kernel.last_acl, inode->kernel.acl);
}

bool inode_needs_reply(const struct inode *inode, bool needs_size)
{
    struct stat attr;
    if (inode->fs->config.store_byte == NULL)
        return false;
    inode_stat(inode, &attr);
    return inode->kernel.access != access_of(&attr) || (needs_size && inode_is_oversized(inode));
}

static uint64_t loaded_acl_hash(const struct inode *inode)
{
    return acl_hash(acl_access_in(blob_slice(inode->content->view.xattrs)));
}

bool inode_is_oversized(const struct inode *inode)
{
    struct stat attr;
    inode_stat(inode, &attr);
    return inode->fs->config.store_byte != NULL && inode->kernel.size > (uint64_t)attr.st_size;
}

bool inode_is_misjudged(const struct inode *inode)
{
    return inode_needs_reply(inode, false) ||
           (inode->fs->config.store_byte != NULL && inode->kernel.acl != 0 &&
            inode->kernel.acl != loaded_acl_hash(inode));
}

bool inode_was_misjudged(struct inode *inode, uint64_t asked_ns)
{
    struct kernel_copy *kernel = &inode->kernel;
    if (kernel->last_acl != 0)
        note_permissions(inode, &kernel->last_acl, loaded_acl_hash(inode));
    return inode->fs->config.store_byte != NULL && kernel->changed_ns != 0 &&
           asked_ns < kernel->changed_ns + CHECK_TO_OPEN_MS * 1000000ULL;
}

void inode_invalidate_attr(struct inode *inode)
{
    struct fs *fs = inode->fs;
    if (fs->config.invalidate == NULL)
        return;
    fs->config.invalidate(fs->config.arg, inode->id);
    inode->kernel.notified_ns = fs_clock_ns(fs);
    inode->kernel.acl = 0;
}

/* The age of the last reply does not matter: the kernel's timeout starts when the calling thread
 * runs again. */
void inode_check_attr(struct inode *inode)
{
    uint64_t version = version_of(inode);
    if ((inode->told != 0 && inode->told != version) || may_fill_only_hole(inode) ||
        !inode_grant_attr(inode))
        inode_invalidate_attr(inode);
    inode->told = version;
}

struct page_drop {
    struct inode *inode; /* reference to the inode whose pages are being invalidated */
    void (*done)(void *arg);
    void *arg;
};

static void drop_pages_on_done(void *arg)
{
    struct page_drop ended = *(struct page_drop *)arg;
    free(arg);
    ended.inode->dropping--;
    ended.inode->kernel.notified_ns = fs_clock_ns(ended.inode->fs);
    if (ended.done)
        ended.done(ended.arg);
    inode_release(ended.inode);
}

/* Invalidates a range of the kernel's page cache, then calls `done`. Clearing `pages` makes the
 * next open discard the page cache. */
void inode_drop_pages(struct inode *inode, uint64_t offset, uint64_t size, void (*done)(void *arg),
                      void *arg)
{
    struct fs *fs = inode->fs;
    inode->pages = 0;
    if (fs->config.drop_pages == NULL || inode->paged_opens == 0) {
        if (done)
            done(arg);
        return;
    }
    struct page_drop *drop = base_alloc(sizeof *drop);
    *drop = (struct page_drop){inode, done, arg};
    inode_hold(inode);
    inode->dropping++;
    fs->config.drop_pages(fs->config.arg, inode->id, offset, size, drop_pages_on_done, drop);
}

/* A wait that ends with an invalidation or with a timer, whichever comes first. */
struct bounded_drop {
    struct fs *fs;
    uint64_t timer; /* timer that limits the wait; 0: it has fired, and `done` has been called */
    void (*done)(void *arg);
    void *arg;
};

static void bounded_drop_on_timer(void *arg)
{
    struct bounded_drop *drop = arg;
    drop->timer = 0;
    drop->done(drop->arg);
}

static void bounded_drop_on_done(void *arg)
{
    struct bounded_drop drop = *(struct bounded_drop *)arg;
    free(arg);
    if (drop.timer == 0)
        return;
    fs_cancel_timer(drop.fs, &drop.timer);
    drop.done(drop.arg);
}

void inode_drop_failed(struct inode *inode, uint64_t offset, uint64_t size, unsigned wait_ms,
                       void (*done)(void *arg), void *arg)
{
    struct fs *fs = inode->fs;
    inode->kernel.size_min = 0; /* the change was expected to extend it */
    inode_invalidate_attr(inode);
    if (wait_ms == 0) {
        inode_drop_pages(inode, offset, size, done, arg);
        return;
    }
    struct bounded_drop *drop = base_alloc(sizeof *drop);
    *drop = (struct bounded_drop){.fs = fs, .done = done, .arg = arg};
    drop->timer = fs->face.after(fs->face.arg, wait_ms, bounded_drop_on_timer, drop);
    inode_drop_pages(inode, offset, size, bounded_drop_on_done, drop);
}

/* Page invalidations run in order, so it is enough to queue one more and wait for that. */
static void wait_on_refreshed(void *arg, int error)
{
    struct page_drop wait = *(struct page_drop *)arg;
    (void)error;
    free(arg);
    if (wait.inode->dropping > 0)
        inode_drop_pages(wait.inode, 0, 0, wait.done, wait.arg);
    else
        wait.done(wait.arg);
    inode_release(wait.inode);
}

void inode_wait_dropped(struct inode *inode, void (*done)(void *arg), void *arg)
{
    struct page_drop wait = {inode, done, arg};
    inode_hold(inode);
    inode_wait_refreshed(inode, wait_on_refreshed, base_copy(&wait, sizeof wait));
}

void answer_entry(struct inode *inode, fs_done_fn *done, void *arg)
{
    inode_count_lookup(inode);
    struct fs_answer answer = {.node = inode->id, .unsure = !inode_grant_attr(inode)};
    inode_reply_attr(inode, &answer.attr);
    done(arg, &answer);
}
