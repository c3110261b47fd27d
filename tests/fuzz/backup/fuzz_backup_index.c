/* The index of incremental backups: whatever decodes also survives encoding. */
#include "fuzz.h"

#include "backup/write/incremental_index.h"
#include "tree/paths.h"

#include <stdlib.h>

/* The file of a scratch space so small that most inputs exceed its cache. */
static struct buf disk;

static int disk_read(struct scratch_file *file, uint64_t offset, void *data, size_t size)
{
    (void)file;
    assert(offset + size <= disk.size);
    memcpy(data, disk.blob->data + offset, size);
    return 0;
}

static int disk_write(struct scratch_file *file, uint64_t offset, const void *data, size_t size)
{
    (void)file;
    if (offset + size > disk.size) {
        buf_reserve(&disk, (size_t)(offset + size - disk.size));
        disk.size = (size_t)(offset + size);
    }
    memcpy(disk.blob->data + offset, data, size);
    return 0;
}

static void space_init(struct scratch *space)
{
    static struct scratch_file file = {disk_read, disk_write, "memory"};
    scratch_init(space, SCRATCH_BUFFER_SIZE_MIN);
    space->file = &file;
}

static void space_free(struct scratch *space)
{
    assert(space->error == 0);
    scratch_free(space);
    buf_free(&disk);
}

/* Also checks the order, on which every merge relies. */
static void require_equal(struct row_table *expected, struct row_table *found)
{
    struct row_cursor other = {.rows = found};
    char *previous = NULL;
    assert(expected->count == found->count);
    for (struct row_cursor at = {.rows = expected}; row_cursor_next(&at);) {
        const struct row *row = row_cursor_seek(&other, at.path);
        assert(row != NULL && stamp_equal(&row->known, &at.row->known));
        assert(previous == NULL || path_compare(previous, at.path) < 0);
        free(previous);
        previous = base_string(slice_str(at.path));
    }
    free(previous);
    row_cursor_end(&other);
}

static enum index_verdict decode(struct slice bytes, struct scratch *space, char **ret_directory,
                                 struct index *ret)
{
    void *copy = base_copy(bytes.data, bytes.size);
    FILE *in = fmemopen(copy, bytes.size, "r");
    assert(in != NULL);
    enum index_verdict verdict = index_decode(in, space, ret_directory, ret);
    fclose(in);
    free(copy);
    return verdict;
}

static void encode(enum index_format format, const char *directory, struct index *index,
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

static void check_round_trip(enum index_format format, const char *directory, struct index *index)
{
    struct buf encoded = {0};
    struct index again;
    char *directory_again;
    struct row_cursor top = {.rows = &index->files};
    bool has_top = row_cursor_seek(&top, "") != NULL;
    row_cursor_end(&top);
    encode(format, directory, index, &encoded);
    enum index_verdict verdict =
        decode(buf_slice(&encoded), index->files.scratch, &directory_again, &again);
    assert(verdict == INDEX_VALID && strcmp(directory, directory_again) == 0);
    if (has_top || format == INDEX_FORMAT_CHAINED)
        assert(memcmp(&again.next, &index->next, sizeof again.next) == 0);
    assert(strcmp(again.cluster, index->cluster) == 0);
    assert(again.last_loss == index->last_loss && again.began_s == index->began_s);
    require_equal(&index->files, &again.files);
    require_equal(&index->versions, &again.versions);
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
    struct scratch space;
    space_init(&space);
    if (decode(bytes, &space, &directory, &index) == INDEX_VALID) {
        check_round_trip(INDEX_FORMAT_UNCHAINED, directory, &index);
        check_round_trip(INDEX_FORMAT_CHAINED, directory, &index);
    }
    index_free(&index);
    space_free(&space);
    free(directory);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const paths[] = {"", "a", "a/b", "a-b", "two\nlines", "\377"};
    struct index index = {.next = {.chain = 7, .number = 2, .follows = {9}, .follows_count = 1},
                          .cluster = "0123456789abcdef"};
    struct scratch space;
    space_init(&space);
    index.files.scratch = &space;
    for (uint64_t count = prng_below(prng, 5); count > 0; count--) /* in any order, as once */
        row_table_append(&index.files, paths[prng_below(prng, ARRAY_COUNT(paths))],
                         &(struct row){.known = {.inode = prng_next(prng),
                                                 .ctime_ns = (int64_t)prng_next(prng),
                                                 .mode = S_IFREG | 0644},
                                       .is_known = true});
    encode(prng_below(prng, 2) ? INDEX_FORMAT_CHAINED : INDEX_FORMAT_UNCHAINED, "docs", &index,
           out);
    index_free(&index);
    space_free(&space);
}
