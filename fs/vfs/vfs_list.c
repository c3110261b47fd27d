/* vfs_list(): readdir, then a lookup of each name, as `ls -l` does on a mount.
 *
 * The lookups carry the caller id of the open directory. The file layer then answers them from the
 * listing where the entry is the whole truth, and reads the file record or the directory's own
 * record otherwise (listing/readdir_plus.c). */
#include "fs/core/listing/readdir.h"
#include "rules/content_version.h"
#include "vfs/vfs_priv.h"

enum {
    LOOKUPS_MAX = 32,
    AFTER_DOTS = 2 /* the cookie of ".." */
};

struct entry_lookup {
    struct vfs_call *call;
    struct vfs_entry *entry;
    unsigned tries;
};

struct page {
    struct vfs_call call;
    uint64_t after;
    enum vfs_list_detail detail;
    struct fs_caller caller;
    uint64_t handle;
    struct vfs_entry entries[VFS_LIST_MAX];
    size_t count;
    bool full;
    struct entry_lookup *lookups; /* lookups of the page's entries, in the order they start */
    size_t lookup_count, started, pending;
    bool looping; /* true while list_lookups() is on the stack */
};

static struct page *page_of(struct vfs_call *call)
{
    return container_of(call, struct page, call);
}

static void list_end(struct vfs_call *call, int error)
{
    struct page *page = page_of(call);
    fs_releasedir(call->vfs->fs, page->handle);
    call->result.entries = page->entries;
    for (size_t i = 0; error == 0 && i < page->count; i++)
        if (page->entries[i].error != -ENOENT) /* removed since it was listed */
            page->entries[call->result.count++] = page->entries[i];
    if (error == 0)
        vfs_describe(call, call->node);
    vfs_finish(call, error);
}

/* ---- attributes ---- */

static void list_lookups(struct vfs_call *call);

static void list_on_lookup(void *arg, const struct fs_answer *answer)
{
    struct entry_lookup *lookup = arg;
    struct vfs_call *call = lookup->call;
    struct page *page = page_of(call);
    struct vfs_entry *entry = lookup->entry;
    if (answer->error == -ESTALE && ++lookup->tries < VFS_TRIES_MAX) {
        fs_lookup(call->vfs->fs, call->node->id, entry->name, page->caller, list_on_lookup, lookup);
        return;
    }
    entry->error = answer->error;
    if (answer->error == 0) {
        entry->node = vfs_node_new(call->node, answer->node);
        entry->attr = answer->attr;
        entry->identity = vfs_node_identity(entry->node);
    }
    page->pending--;
    if (!page->looping)
        list_lookups(call);
}

/* Returns the error with which to abort a listing once LOOKUPS_MAX of its requests have failed,
 * unless the last failure was TOYSTORE_IO; otherwise 0. Each lookup without a quorum waits for its
 * timeout, so a thousand entries would take minutes to fail. */
static int list_outage(const struct vfs_call *call)
{
    const struct vfs *vfs = call->vfs;
    bool many = vfs->marks.failures - call->marks.failures >= LOOKUPS_MAX;
    return many && vfs->failure != TOYSTORE_IO
               ? error_of(&(struct toystore_result){.status = vfs->failure})
               : 0;
}

static void list_lookups(struct vfs_call *call)
{
    struct page *page = page_of(call);
    page->looping = true;
    while (page->started < page->lookup_count && page->pending < LOOKUPS_MAX) {
        struct entry_lookup *lookup = &page->lookups[page->started++];
        lookup->entry->error = list_outage(call);
        if (lookup->entry->error < 0)
            continue;
        page->pending++;
        fs_lookup(call->vfs->fs, call->node->id, lookup->entry->name, page->caller, list_on_lookup,
                  lookup);
    }
    page->looping = false;
    if (page->pending == 0)
        list_end(call, 0);
}

/* ---- names ---- */

static bool list_take(void *arg, const char *name, const struct fs_entry *entry, uint64_t next)
{
    struct vfs_call *call = arg;
    struct page *page = page_of(call);
    page->full = page->count == VFS_LIST_MAX;
    if (!page->full)
        page->entries[page->count++] = (struct vfs_entry){
            .name = vfs_text(call, slice_str(name)), .cookie = next, .attr = entry->attr};
    return !page->full;
}

static struct timespec timespec_from(int64_t ns)
{
    enum { NS = 1000000000 };
    return (struct timespec){.tv_sec = ns / NS - (ns % NS < 0), .tv_nsec = (ns % NS + NS) % NS};
}

/* Completes an entry whose listing is the whole truth, as a lookup would. */
static void describe_listed(struct vfs_entry *entry, const struct seen *seen)
{
    const struct toystore_attributes *from = &seen->attributes;
    entry->attr.st_mode |= from->mode;
    entry->attr.st_nlink = 1;
    entry->attr.st_uid = from->uid;
    entry->attr.st_gid = from->gid;
    entry->attr.st_rdev = S_ISREG(entry->attr.st_mode) ? 0 : from->rdev;
    entry->attr.st_size = (off_t)from->size;
    entry->attr.st_blocks = (blkcnt_t)((from->size + 511) / 512);
    entry->attr.st_atim = timespec_from(from->atime_ns);
    entry->attr.st_mtim = timespec_from(from->mtime_ns);
    entry->attr.st_ctim = timespec_from(from->ctime_ns);
    entry->identity = (struct vfs_identity){
        .file = seen->file, .version = seen->op, .content_version = content_version_of(from)};
}

/* Builds the ordered list of lookups for a page's entries, and sets their `siblings`. The cached
 * listing answers lookups only briefly, so those that it can answer come first, then directories
 * and files with a file record. */
static void list_plan_lookups(struct vfs_call *call, const struct dir *dir)
{
    struct page *page = page_of(call);
    size_t front = 0, back = page->count, at = 0;
    page->lookups = arena_alloc(&call->arena, (page->count + 1) * sizeof *page->lookups);
    for (size_t i = 0; i < page->count; i++) {
        struct vfs_entry *entry = &page->entries[i];
        while (strcmp(dir->entries[at].name, entry->name) != 0)
            at++;
        enum toystore_kind kind = dir->entries[at].seen.kind;
        bool listed = kind != TOYSTORE_DIRECTORY && kind != TOYSTORE_REFERENCE;
        entry->siblings = dir->entries[at].siblings;
        bool is_whole = listed && !(dir->entries[at].seen.attributes.flags & TOYSTORE_FLAG_MOVING);
        if (page->detail == VFS_LIST_NAMES && is_whole)
            entry->identity.version = dir->entries[at].seen.op;
        else if (page->detail != VFS_LIST_BRIEF)
            page->lookups[listed ? front++ : --back] = (struct entry_lookup){call, entry, 0};
        else if (is_whole)
            describe_listed(entry, &dir->entries[at].seen);
        else
            page->lookups[front++] = (struct entry_lookup){call, entry, 0};
    }
    page->lookup_count = front + page->count - back;
    for (size_t low = back, high = page->count; low + 1 < high; low++, high--) {
        struct entry_lookup swapped = page->lookups[low]; /* records are prefetched in list order */
        page->lookups[low] = page->lookups[high - 1];
        page->lookups[high - 1] = swapped;
    }
}

static void list_on_readdir(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    struct page *page = page_of(call);
    if (answer->error < 0) {
        list_end(call, answer->error);
        return;
    }
    const struct dir *dir = handle_get(call->vfs->fs, page->handle)->dir;
    if (page->count > 0 && (page->full || dir->more))
        call->result.next = page->entries[page->count - 1].cookie;
    list_plan_lookups(call, dir);
    if (page->detail != VFS_LIST_NAMES)
        list_lookups(call);
    else
        list_end(call, 0);
}

static void list_on_opened(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    struct page *page = page_of(call);
    if (answer->error < 0) {
        vfs_finish(call, answer->error);
        return;
    }
    page->handle = answer->handle;
    fs_readdir(call->vfs->fs, page->handle, max_u64(page->after, AFTER_DOTS), 0, list_take,
               list_on_readdir, call);
}

static void list_on_walked(struct vfs_call *call)
{
    struct page *page = page_of(call);
    if (vfs_kind(call->node) == S_IFDIR)
        fs_opendir(call->vfs->fs, call->node->id, page->caller, list_on_opened, call);
    else
        vfs_finish(call, -ENOTDIR);
}

void vfs_list(struct vfs *vfs, struct vfs_path path, uint64_t after, enum vfs_list_detail detail,
              vfs_done_fn *done, void *arg)
{
    struct page *page = base_alloc(sizeof *page);
    vfs_call_init(&page->call, NULL, vfs, path, done, arg);
    page->after = after;
    page->detail = detail;
    page->caller.pid = ++vfs->listings | 1U << 31; /* never 0 */
    vfs_call_start_at_path(&page->call, list_on_walked, false);
}
