/* path_prefetch: path prefetch. A lease lasts 2 s; after that, resolving a/b/c would cost one round
 * trip per component. Each directory remembers its last three lookups, and the first step of a path
 * requests those together. */
#include "fs/core/inodes/inode.h"
#include "fs/core/store/metadata_prefetch.h"

enum { STEPS_MAX = 24 };

static bool lease_expired(uint64_t since_ns, uint64_t now_ns)
{
    return now_ns - since_ns > REMEMBERED_MS * 1000000ull;
}

void path_prefetch_record(struct inode *directory, const struct inode *found)
{
    struct path_prefetch *way = &directory->way;
    way->differs = way->differs || found == NULL || (way->next[0] && way->next[0] != found->id);
    if (found == NULL)
        return;
    size_t at = 0;
    while (at < PATH_PREFETCH_LOOKUPS - 1 && way->next[at] != found->id)
        at++;
    memmove(way->next + 1, way->next, at * sizeof *way->next);
    way->next[0] = found->id;
}

/* Prefetches the listing of an idle directory in which several names were looked up, because the
 * next lookups will probably be for other names. For a directory in use, the node decides by itself
 * when to list (core/lease/dir_cache.h). */
static void prefetch_listing_if_due(struct inode *directory, uint64_t now_ns)
{
    struct path_prefetch *way = &directory->way;
    if (!way->differs || !lease_expired(way->used_ns, now_ns))
        return;
    way->differs = false;
    prefetch_submit(directory->fs, TOYSTORE_LIST, inode_prefix(directory));
}

/* Returns the directory's remembered lookup `which` if it is worth prefetching, or NULL. A file
 * qualifies only as the latest lookup; the listing brings the others. */
static struct inode *next_to_prefetch(const struct inode *directory, size_t which, uint64_t now_ns)
{
    uint64_t id = directory->way.next[which];
    struct inode *next = id ? inode_get(directory->fs, id) : NULL;
    bool known = next && !next->gone && !next->control && !next->seen.sibling;
    bool wanted = known && (which == 0 || next->seen.kind == TOYSTORE_DIRECTORY);
    return wanted && lease_expired(next->way.asked_ns, now_ns) ? next : NULL;
}

/* Prefetches the remembered lookups below `inode`, depth first, starting with the latest path. */
static void prefetch_below(struct inode *inode, uint64_t now_ns)
{
    struct inode *stack[STEPS_MAX] = {inode};
    size_t count = 1, steps = 1;
    inode->way.asked_ns = now_ns;
    while (count > 0) {
        struct inode *at = stack[--count];
        if (at->seen.kind == TOYSTORE_REFERENCE)
            prefetch_file_record(at->fs, &at->seen.file);
        if (at->seen.kind != TOYSTORE_DIRECTORY)
            continue;
        for (size_t which = PATH_PREFETCH_LOOKUPS; which-- > 0;) {
            struct inode *next = next_to_prefetch(at, which, now_ns);
            if (next == NULL || steps + which >= STEPS_MAX)
                continue;
            /* Before the listing, or the lookup would wait for that. */
            prefetch_submit(at->fs, TOYSTORE_STAT, inode_key(next));
            next->way.asked_ns = now_ns;
            stack[count++] = next;
            steps++;
        }
        prefetch_listing_if_due(at, now_ns);
    }
}

void path_prefetch_start(struct inode *inode)
{
    uint64_t now_ns = fs_now_ns(inode->fs);
    if (!inode->control && !inode->fs->config.asks_always &&
        lease_expired(inode->way.asked_ns, now_ns))
        prefetch_below(inode, now_ns);
    inode->way.used_ns = now_ns;
}
