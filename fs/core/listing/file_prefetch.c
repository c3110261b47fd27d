/* file_prefetch: see file_prefetch.h.
 *
 * Programs visit files in the order of the listing or of the names, and most close the directory
 * first. The files of the latest directories are therefore remembered in both orders. For each
 * order, a *streak* counts the opens of a file right after its predecessor. The streak sets the
 * window, and carries over to the next directory, because most directories are small. */
#include "fs/core/listing/file_prefetch.h"
#include "fs/core/store/metadata_prefetch.h"

#include <stdlib.h>

enum order { BY_LISTING, BY_NAME, ORDERS };
enum { WINDOW_PER_STREAK = 4, STREAK_MAX = FILE_PREFETCH_WINDOW_MAX / WINDOW_PER_STREAK };
/* A prefetched file is of no use after its lease, so the reader must reach it well before. */
#define REACH_NS (REMEMBERED_MS / 2 * 1000000ull)

struct listed_file {
    char *name;
    struct toystore_op op, file;
    bool has_record;
};

/* The reader's progress in one order, as positions in that order. */
struct progress {
    size_t next;      /* index after the file that was opened last; 0: none was opened */
    size_t requested; /* the files before this index need no further prefetch */
};

struct listed_dir {
    struct list link; /* in file_prefetch.dirs */
    struct blob *prefix;
    uint64_t last_cookie, opened_ns;
    struct listed_file *files; /* the directory's regular files, in the order of the listing */
    size_t count;
    /* the same files sorted by name; NULL until an open needs that order */
    const struct listed_file **sorted;
    struct progress progress[ORDERS];
};

struct file_prefetch {
    struct list dirs; /* recently listed directories; the most recently used is last */
    size_t dir_count, name_count;
    unsigned streaks[ORDERS];
    uint64_t opened_ns;
};

/* ---- remembering listings ---- */

static void listed_dir_free(struct file_prefetch *prefetch, struct listed_dir *dir)
{
    prefetch->dir_count--;
    prefetch->name_count -= dir->count;
    list_remove(&dir->link);
    for (size_t i = 0; i < dir->count; i++)
        free(dir->files[i].name);
    free(dir->files);
    free(dir->sorted);
    blob_unref(&dir->prefix);
    free(dir);
}

void file_prefetch_free(struct fs *fs)
{
    if (fs->file_prefetch == NULL)
        return;
    LIST_ITEMS (struct listed_dir, dir, &fs->file_prefetch->dirs, link)
        listed_dir_free(fs->file_prefetch, dir);
    free(fs->file_prefetch);
}

/* Returns the directory, which becomes the most recently used one, or NULL. */
static struct listed_dir *listed_dir_use(struct file_prefetch *prefetch, struct slice prefix)
{
    for (struct list *link = prefetch->dirs.prev; link != &prefetch->dirs; link = link->prev) {
        struct listed_dir *dir = container_of(link, struct listed_dir, link);
        if (!slice_equal(blob_slice(dir->prefix), prefix))
            continue;
        list_remove(&dir->link);
        list_push_back(&prefetch->dirs, &dir->link);
        return dir;
    }
    return NULL;
}

static struct listed_dir *listed_dir_new(struct file_prefetch *prefetch, struct slice prefix)
{
    struct listed_dir *dir = base_alloc(sizeof *dir);
    dir->prefix = blob_copy(prefix);
    list_push_back(&prefetch->dirs, &dir->link);
    prefetch->dir_count++;
    return dir;
}

/* Adds the page's regular files, except those that an earlier page had. */
static void listed_dir_add(struct file_prefetch *prefetch, struct listed_dir *dir,
                           const struct dir *page)
{
    if (dir->count == FILE_PREFETCH_NAMES_MAX)
        return;
    dir->files = base_realloc(dir->files, (dir->count + page->count + 1) * sizeof *dir->files);
    free(dir->sorted);
    dir->sorted = NULL;
    for (size_t i = 0; i < page->count && dir->count < FILE_PREFETCH_NAMES_MAX; i++) {
        const struct dir_entry *entry = &page->entries[i];
        if (entry->cookie <= dir->last_cookie || !kind_is_file(entry->seen.kind))
            continue;
        dir->files[dir->count++] =
            (struct listed_file){.name = base_string(slice_str(entry->name)),
                                 .op = entry->seen.op,
                                 .file = entry->seen.file,
                                 .has_record = entry->seen.kind == TOYSTORE_REFERENCE};
        dir->last_cookie = entry->cookie;
        prefetch->name_count++;
    }
}

void file_prefetch_note_page(const struct dir *page)
{
    struct fs *fs = page->inode->fs;
    if (fs->config.find_lease == NULL || fs->config.asks_always || fs->config.is_snapshot)
        return;
    if (fs->file_prefetch == NULL) {
        fs->file_prefetch = base_alloc(sizeof *fs->file_prefetch);
        list_init(&fs->file_prefetch->dirs);
    }
    struct file_prefetch *prefetch = fs->file_prefetch;
    struct slice prefix = inode_prefix(page->inode);
    struct listed_dir *dir = listed_dir_use(prefetch, prefix);
    if (dir != NULL && page->after == 0) {
        listed_dir_free(prefetch, dir);
        dir = NULL;
    }
    listed_dir_add(prefetch, dir ? dir : listed_dir_new(prefetch, prefix), page);
    LIST_ITEMS (struct listed_dir, oldest, &prefetch->dirs, link) {
        if (prefetch->dir_count <= FILE_PREFETCH_DIRECTORIES_MAX &&
            prefetch->name_count <= FILE_PREFETCH_NAMES_MAX)
            return;
        listed_dir_free(prefetch, oldest);
    }
}

/* ---- following the reader ---- */

static int compare_names(const void *a, const void *b)
{
    const struct listed_file *const *first = a, *const *second = b;
    return strcmp((*first)->name, (*second)->name);
}

/* Returns false if the directory has no such file. Otherwise stores its position in each order. */
static bool listed_dir_find(struct listed_dir *dir, struct slice name, size_t ret_at[ORDERS])
{
    if (dir->sorted == NULL) {
        dir->sorted = base_alloc((dir->count + 1) * sizeof(struct listed_file *));
        for (size_t i = 0; i < dir->count; i++)
            dir->sorted[i] = &dir->files[i];
        qsort(dir->sorted, dir->count, sizeof(struct listed_file *), compare_names);
    }
    struct listed_file wanted = {.name = base_string(name)}, *pointer = &wanted;
    const struct listed_file **found =
        bsearch(&pointer, dir->sorted, dir->count, sizeof(struct listed_file *), compare_names);
    free(wanted.name);
    if (found == NULL)
        return false;
    ret_at[BY_LISTING] = (size_t)(*found - dir->files);
    ret_at[BY_NAME] = (size_t)(found - dir->sorted);
    return true;
}

/* Requests what a lookup and an open of the file will read, unless its inode still has the data. */
static void request_file(struct fs *fs, const struct listed_dir *dir,
                         const struct listed_file *file)
{
    struct slice key;
    if (file->has_record) {
        prefetch_file_record(fs, &file->file);
    } else if (name_join(blob_slice(dir->prefix), slice_str(file->name), &key) == 0) {
        const struct inode *known = inode_at(fs, key);
        if (known == NULL || known->seen.value == NULL || !op_equal(&known->seen.op, &file->op))
            prefetch_submit(fs, TOYSTORE_GET, key);
        slice_free(key);
    }
}

/* Fills the window once half of it is used, so that the requests share system calls. */
static void fill_window(struct fs *fs, struct listed_dir *dir, enum order order, size_t window)
{
    struct progress *progress = &dir->progress[order];
    if (progress->requested > progress->next + window / 2)
        return;
    size_t end = min_size(progress->next + window, dir->count);
    for (; progress->requested < end; progress->requested++)
        request_file(fs, dir,
                     order == BY_NAME ? dir->sorted[progress->requested]
                                      : &dir->files[progress->requested]);
}

/* Notes an open at the position `at`, and returns true if it is the next file in that order. The
 * first file of a directory proves nothing, because a program may want only one in each. */
static bool progress_advance(struct progress *progress, unsigned *streak, size_t at)
{
    bool is_next = at == progress->next;
    if (!is_next)
        *streak /= 2;
    else if (at == 0)
        *streak -= *streak > 0;
    else
        *streak += *streak < STREAK_MAX;
    if (at < progress->next || progress->requested <= at)
        progress->requested = at + 1;
    progress->next = at + 1;
    return is_next;
}

void file_prefetch_note_open(const struct inode *inode)
{
    struct fs *fs = inode->fs;
    struct file_prefetch *prefetch = fs->file_prefetch;
    struct slice key = inode_key(inode);
    struct listed_dir *dir = prefetch ? listed_dir_use(prefetch, key_parent_of(key)) : NULL;
    size_t at[ORDERS];
    if (dir == NULL || !listed_dir_find(dir, key_last_of(key), at) ||
        at[BY_LISTING] + 1 == dir->progress[BY_LISTING].next) /* the same file again */
        return;
    uint64_t now_ns = fs_now_ns(fs);
    uint64_t reachable = REACH_NS / (now_ns - prefetch->opened_ns);
    bool has_expired = now_ns - dir->opened_ns > REACH_NS;
    prefetch->opened_ns = dir->opened_ns = now_ns;
    /* Where the node gets no leases, as with two replicas, it would cache nothing. */
    struct fs_lease lease;
    bool is_cached = fs->config.find_lease(fs->config.arg, key, &lease);
    for (enum order order = 0; order < ORDERS; order++) {
        unsigned *streak = &prefetch->streaks[order];
        if (has_expired)
            dir->progress[order].requested = 0;
        if (progress_advance(&dir->progress[order], streak, at[order]) && is_cached)
            fill_window(fs, dir, order, min_u64((uint64_t)*streak * WINDOW_PER_STREAK, reachable));
    }
}
