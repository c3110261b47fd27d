/* way: where programs go from a file or directory. What was asked for once is remembered for two
 * seconds; after that each step of a path would cost a round trip, one after the other. So at the
 * first step all that followed the last few times is asked for, too.
 *
 * Enters from requests/lookup.c and requests/attributes.c; leaves to store/ahead.c. */
#include "inodes/inode.h"
#include "store/ahead.h"

enum { STEPS_MAX = 24 };

static bool is_over(uint64_t since_ns, uint64_t now_ns)
{
    return now_ns - since_ns > REMEMBERED_MS * 1000000ull;
}

void way_taken(struct inode *directory, const struct inode *found)
{
    struct way *way = &directory->way;
    way->differs = way->differs || found == NULL || (way->next[0] && way->next[0] != found->id);
    if (found == NULL)
        return;
    size_t at = 0;
    while (at < WAYS - 1 && way->next[at] != found->id)
        at++;
    memmove(way->next + 1, way->next, at * sizeof *way->next);
    way->next[0] = found->id;
}

/* Whoever looks for several names in a directory looks for others next time. While it is in use the
 * node sees by itself what is worth a listing (core/lease/names.h). */
static void list_names(struct inode *directory, uint64_t now_ns)
{
    struct way *way = &directory->way;
    if (!way->differs || !is_over(way->used_ns, now_ns))
        return;
    way->differs = false;
    ahead_names(directory->fs, inode_prefix(directory));
}

/* Of files the last one alone: the listing brings the others. */
static struct inode *next_on_way(const struct inode *directory, size_t which, uint64_t now_ns)
{
    uint64_t id = directory->way.next[which];
    struct inode *next = id ? inode_get(directory->fs, id) : NULL;
    bool known = next && !next->gone && !next->control && !next->seen.sibling;
    bool wanted = known && (which == 0 || next->seen.kind == TOYSTORE_DIRECTORY);
    return wanted && is_over(next->way.asked_ns, now_ns) ? next : NULL;
}

/* The way that was taken last comes first, to its end. */
static void ask_behind(struct inode *inode, uint64_t now_ns)
{
    struct inode *left[STEPS_MAX] = {inode};
    size_t count = 1, steps = 1;
    inode->way.asked_ns = now_ns;
    while (count > 0) {
        struct inode *at = left[--count];
        if (at->seen.kind == TOYSTORE_REFERENCE)
            ahead_record(at->fs, &at->seen.file);
        if (at->seen.kind != TOYSTORE_DIRECTORY)
            continue;
        for (size_t which = WAYS; which-- > 0;) {
            struct inode *next = next_on_way(at, which, now_ns);
            if (next == NULL || steps + which >= STEPS_MAX)
                continue;
            ahead_name(at->fs, inode_key(next)); /* before the listing, or it would wait for that */
            next->way.asked_ns = now_ns;
            left[count++] = next;
            steps++;
        }
        list_names(at, now_ns);
    }
}

void way_ahead(struct inode *inode)
{
    uint64_t now_ns = fs_now_ns(inode->fs);
    if (!inode->control && !inode->fs->config.asks_always && is_over(inode->way.asked_ns, now_ns))
        ask_behind(inode, now_ns);
    inode->way.used_ns = now_ns;
}
