/* The index of incremental backups: whatever decodes also survives encoding. */
#include "fuzz.h"

#include "backup/index.h"

#include <stdlib.h>

static enum index_verdict decode(struct slice bytes, char **ret_directory, struct index *ret)
{
    void *copy = base_copy(bytes.data, bytes.size);
    FILE *in = fmemopen(copy, bytes.size, "r");
    assert(in != NULL);
    enum index_verdict verdict = index_decode(in, ret_directory, ret);
    fclose(in);
    free(copy);
    return verdict;
}

static void encode(enum index_format format, const char *directory, const struct index *index,
                   struct buf *out)
{
    char *text = NULL;
    size_t size = 0;
    FILE *file = open_memstream(&text, &size);
    assert(file != NULL);
    index_encode(file, format, directory, index);
    fclose(file);
    buf_append(out, text, size);
    free(text);
}

static void check_round_trip(enum index_format format, const char *directory,
                             const struct index *index)
{
    struct buf encoded = {0};
    struct index again;
    char *directory_again;
    bool has_top = index_get(index, "") != NULL;
    encode(format, directory, index, &encoded);
    enum index_verdict verdict = decode(buf_slice(&encoded), &directory_again, &again);
    assert(verdict == INDEX_VALID && strcmp(directory, directory_again) == 0);
    if (has_top || format == INDEX_FORMAT_CHAINED)
        assert(memcmp(&again.next, &index->next, sizeof again.next) == 0);
    assert(strcmp(again.cluster, index->cluster) == 0);
    assert(again.last_loss == index->last_loss && again.began_s == index->began_s);
    assert(again.stamps.count == index->stamps.count);
    MAP_EACH(entry, &index->stamps)
    {
        const struct stamp *stamp = map_get(&again.stamps, map_key(entry));
        assert(stamp != NULL && stamp_equal(stamp, entry->value));
    }
    index_free(&again);
    free(directory_again);
    buf_free(&encoded);
}

void fuzz_one(struct slice bytes)
{
    struct index index;
    char *directory;
    if (bytes.size == 0)
        return;
    if (decode(bytes, &directory, &index) == INDEX_VALID) {
        check_round_trip(INDEX_FORMAT_UNCHAINED, directory, &index);
        check_round_trip(INDEX_FORMAT_CHAINED, directory, &index);
    }
    index_free(&index);
    free(directory);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const paths[] = {"", "a", "a/b", "two\nlines", "\377"};
    struct index index = {.next = {.chain = 7, .number = 2, .follows = {9}, .follows_count = 1},
                          .cluster = "0123456789abcdef"};
    for (uint64_t count = prng_below(prng, 5); count > 0; count--)
        index_put(&index, paths[prng_below(prng, ARRAY_COUNT(paths))],
                  (struct stamp){.inode = prng_next(prng),
                                 .ctime_ns = (int64_t)prng_next(prng),
                                 .mode = S_IFREG | 0644});
    encode(prng_below(prng, 2) ? INDEX_FORMAT_CHAINED : INDEX_FORMAT_UNCHAINED, "docs", &index,
           out);
    index_free(&index);
}
