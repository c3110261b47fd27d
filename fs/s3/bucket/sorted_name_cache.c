/* Sorted lists of directory names, in a pool with bounded memory; see sorted_name_cache.h. */
#include "s3/bucket/sorted_name_cache.h"

#include "base/arena.h"
#include "base/blob.h"
#include "base/list.h"

#include <stdlib.h>

enum {
    KEPT_MAX = 1024,
    NAME_OVERHEAD = 32, /* the pointer, and the allocator's header and padding */
    NS_PER_MS = 1000000
};

struct s3_name_pool {
    struct store_face face;
    struct list all;
    struct list kept; /* the cached name lists, oldest first */
    size_t kept_count, bytes, bytes_max;
    uint64_t timer;
};

/* Invariant: `sorted` has every added name that is greater than `after`; if `cut` is set, only up
 * to its last one. */
struct s3_sorted {
    struct s3_name_pool *pool;
    struct list link;
    char *after;
    char **sorted;
    size_t count, bytes;
    bool cut;
    struct blob *position;

    struct list kept_link;
    struct arena labels;
    struct slice listing, directory;
    uint64_t expires_ns;
};

/* ---- one directory ---- */

struct s3_sorted *s3_sorted_new(struct s3_name_pool *pool, const char *after)
{
    struct s3_sorted *names = base_alloc(sizeof *names);
    names->pool = pool;
    names->after = base_string(slice_str(after));
    list_push_back(&pool->all, &names->link);
    return names;
}

static void names_release(struct s3_sorted *names, size_t from, size_t to)
{
    for (size_t i = from; i < to; i++) {
        size_t bytes = strlen(names->sorted[i]) + NAME_OVERHEAD;
        names->bytes -= bytes;
        names->pool->bytes -= bytes;
        free(names->sorted[i]);
    }
}

static void names_resize(struct s3_sorted *names, size_t count)
{
    names->sorted = base_realloc(names->sorted, (count + 1) * sizeof *names->sorted);
    names->count = count;
}

static void names_cut(struct s3_sorted *names, size_t count)
{
    names_release(names, count, names->count);
    names_resize(names, count);
    names->cut = true;
}

static void names_unkeep(struct s3_sorted *names)
{
    names->pool->kept_count -= list_linked(&names->kept_link);
    list_remove(&names->kept_link);
    arena_free(&names->labels);
}

void s3_sorted_free(struct s3_sorted *names)
{
    if (names == NULL)
        return;
    names_unkeep(names);
    names_release(names, 0, names->count);
    list_remove(&names->link);
    blob_unref(&names->position);
    free(names->sorted);
    free(names->after);
    free(names);
}

/* Returns how many of the first `count` names are not greater than `name`. */
static size_t names_rank(const struct s3_sorted *names, size_t count, const char *name)
{
    size_t low = 0, high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(names->sorted[middle], name) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Brings the pool within its memory limit by dropping names from the end of its largest lists. Each
 * list keeps at least one name, so that every listing makes progress. */
static void pool_make_room(struct s3_name_pool *pool)
{
    while (pool->bytes > pool->bytes_max) {
        struct s3_sorted *largest = NULL;
        LIST_ITEMS (struct s3_sorted, names, &pool->all, link)
            if (names->count > 1 && (largest == NULL || names->bytes > largest->bytes))
                largest = names;
        if (largest == NULL)
            return;
        names_cut(largest, largest->count - max_size(largest->count / 8, 1));
    }
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Merges copies of the batch's names into the sorted list, and cuts lists that exceed the limits.
 * Merging each batch at once spreads the work; one sort at the end would stall the node's loop. */
void s3_sorted_add(struct s3_sorted *names, const char **batch, size_t count)
{
    size_t old = names->count, wanted = 0;
    for (size_t i = 0; i < count; i++)
        if (strcmp(batch[i], names->after) > 0 &&
            (!names->cut || (old > 0 && strcmp(batch[i], names->sorted[old - 1]) < 0)))
            batch[wanted++] = batch[i];
    if (wanted == 0)
        return;
    qsort(batch, wanted, sizeof *batch, compare_names);
    names_resize(names, old + wanted);
    for (; wanted > 0; wanted--) {
        const char *name = batch[wanted - 1];
        size_t rank = names_rank(names, old, name), bytes = strlen(name) + NAME_OVERHEAD;
        memmove(names->sorted + rank + wanted, names->sorted + rank,
                (old - rank) * sizeof *names->sorted);
        names->sorted[rank + wanted - 1] = base_string(slice_str(name));
        names->bytes += bytes;
        names->pool->bytes += bytes;
        old = rank;
    }
    if (names->count > S3_SORTED_COUNT_MAX)
        names_cut(names, S3_SORTED_COUNT_MAX);
    pool_make_room(names->pool);
}

void s3_sorted_remove(struct s3_sorted *names, const char **batch, size_t count)
{
    if (count == 0)
        return;
    qsort(batch, count, sizeof *batch, compare_names);
    size_t kept = 0;
    size_t next = 0; /* in `batch` */
    for (size_t i = 0; i < names->count; i++) {
        while (next < count && strcmp(batch[next], names->sorted[i]) < 0)
            next++;
        if (next < count && strcmp(batch[next], names->sorted[i]) == 0)
            names_release(names, i, i + 1);
        else
            names->sorted[kept++] = names->sorted[i];
    }
    names_resize(names, kept);
}

void s3_sorted_advance(struct s3_sorted *names, const char *after)
{
    if (strcmp(after, names->after) <= 0)
        return;
    size_t passed = names_rank(names, names->count, after);
    if (passed > 0) {
        names_release(names, 0, passed);
        memmove(names->sorted, names->sorted + passed,
                (names->count - passed) * sizeof *names->sorted);
        names_resize(names, names->count - passed);
    }
    free(names->after);
    names->after = base_string(slice_str(after));
}

void s3_sorted_set_position(struct s3_sorted *names, struct slice position)
{
    blob_unref(&names->position);
    names->position = position.size > 0 ? blob_copy(position) : NULL;
}

struct slice s3_sorted_position(const struct s3_sorted *names)
{
    return blob_slice(names->position);
}

enum s3_sorted_next s3_sorted_next(const struct s3_sorted *names, const char *after,
                                   const char **ret_name)
{
    if (strcmp(after, names->after) < 0)
        return S3_SORTED_UNKNOWN;
    size_t rank = names_rank(names, names->count, after);
    if (rank == names->count)
        return names->cut ? S3_SORTED_UNKNOWN : S3_SORTED_END;
    *ret_name = names->sorted[rank];
    return S3_SORTED_FOUND;
}

/* ---- between two pages ---- */

static struct s3_sorted *kept_names(struct list *link)
{
    return container_of(link, struct s3_sorted, kept_link);
}

static void pool_expire(void *arg)
{
    struct s3_name_pool *pool = arg;
    uint64_t now_ns = pool->face.now_ns(pool->face.arg);
    pool->timer = 0;
    LIST_EACH(link, &pool->kept)
    {
        struct s3_sorted *names = kept_names(link);
        if (names->expires_ns > now_ns) {
            unsigned ms = (unsigned)((names->expires_ns - now_ns) / NS_PER_MS) + 1;
            pool->timer = pool->face.after(pool->face.arg, ms, pool_expire, pool);
            return;
        }
        s3_sorted_free(names);
    }
}

void s3_sorted_keep(struct s3_sorted *names, struct slice directory, struct slice listing)
{
    struct s3_name_pool *pool = names->pool;
    if (names->position == NULL && listing.size == 0) {
        s3_sorted_free(names);
        return;
    }
    if (pool->kept_count == KEPT_MAX)
        s3_sorted_free(kept_names(pool->kept.next));
    names->listing = arena_copy(&names->labels, listing);
    names->directory = arena_copy(&names->labels, directory);
    names->expires_ns = pool->face.now_ns(pool->face.arg) + (uint64_t)S3_SORTED_KEEP_MS * NS_PER_MS;
    list_push_back(&pool->kept, &names->kept_link);
    pool->kept_count++;
    if (pool->timer == 0)
        pool->timer = pool->face.after(pool->face.arg, S3_SORTED_KEEP_MS, pool_expire, pool);
}

struct s3_sorted *s3_sorted_take(struct s3_name_pool *pool, struct slice directory,
                                 struct slice listing, const char *after)
{
    struct s3_sorted *best = NULL;
    LIST_EACH(link, &pool->kept)
    {
        struct s3_sorted *names = kept_names(link);
        const char *name;
        if (slice_equal(names->directory, directory) &&
            (listing.size > 0 ? slice_equal(names->listing, listing) : names->position != NULL) &&
            s3_sorted_next(names, after, &name) != S3_SORTED_UNKNOWN &&
            (best == NULL || strcmp(names->after, best->after) >= 0))
            best = names;
    }
    if (best != NULL)
        names_unkeep(best);
    return best;
}

/* ---- the pool ---- */

struct s3_name_pool *s3_name_pool_new(const struct store_face *face, size_t bytes_max)
{
    struct s3_name_pool *pool = base_alloc(sizeof *pool);
    pool->face = *face;
    pool->bytes_max = bytes_max;
    list_init(&pool->all);
    list_init(&pool->kept);
    return pool;
}

void s3_name_pool_free(struct s3_name_pool *pool)
{
    LIST_ITEMS (struct s3_sorted, sorted, &pool->all, link)
        s3_sorted_free(sorted);
    free(pool);
}

size_t s3_name_pool_bytes(const struct s3_name_pool *pool)
{
    return pool->bytes;
}
