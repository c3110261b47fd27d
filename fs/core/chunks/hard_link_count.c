/* hard_link_count: reads the names of a file that are in doubt, and computes st_nlink from the
 * result. A count changes nothing and needs no quorum. */
#include "fs/core/chunks/hard_links.h"
#include "fs/core/chunks/segments.h"

#include <stdlib.h>

enum { NAME_READS_MAX = 16 }; /* in flight for one file */

/* ---- reading names ---- */

struct name_read {
    struct name_reader *reader;
    struct file_name *name;
};

static void name_on_read(void *arg, const struct toystore_result *result)
{
    struct name_read *read = arg;
    struct name_reader *reader = read->reader;
    struct toystore_op file = links_file(&reader->version->file);
    file_name_set_result(read->name, result, &file);
    if (read->name->found == NAME_REFERS && reader->checks_buckets)
        links_check_key(reader->fs, &file, read->name->key);
    free(read);
    reader->pending--;
    name_reader_run(reader);
}

void name_reader_run(struct name_reader *reader)
{
    struct file_name *name = NULL;
    while (reader->pending < NAME_READS_MAX &&
           (name = file_names_next(&reader->version->names)) != NULL) {
        struct name_read *read = base_alloc(sizeof *read);
        *read = (struct name_read){reader, name};
        name->found = NAME_READING;
        reader->pending++;
        fs_get(reader->fs, name->key, reader->strict, name_on_read, read);
    }
    if (reader->pending == 0)
        reader->done(reader);
}

/* ---- st_nlink ---- */

struct link_count {
    struct name_reader reader;
    struct links_version version;
    links_count_fn *done;
    void *arg;
};

static void count_on_names_read(struct name_reader *reader)
{
    struct link_count *count = container_of(reader, struct link_count, reader);
    count->done(count->arg, 0, (unsigned)file_names_links(&count->version.names));
    links_recheck(reader->fs, &count->version.file);
    reader->fs->chunks->link_cleanups--;
    links_version_free(&count->version);
    free(count);
}

void links_count(struct fs *fs, const struct toystore_op *file, struct slice record_value,
                 links_count_fn *done, void *arg)
{
    struct file_pieces pieces;
    int error = file_pieces_open(record_value, &pieces);
    if (error == 0 && pieces.buckets && pieces.sure_count == pieces.name_count) {
        struct arena arena = {0};
        struct file_names names = {0};
        error = file_names_open(&arena, record_value, &names);
        done(arg, error, (unsigned)file_names_links(&names));
        arena_free(&arena);
        return;
    }
    bool only = pieces.name_count <= 1 && !pieces.buckets;
    if (error < 0 || only || pieces.sure_count == pieces.name_count) {
        done(arg, error < 0 ? -EIO : 0, error < 0 ? 0 : pieces.name_count);
        return;
    }
    struct link_count *count = base_alloc(sizeof *count);
    *count = (struct link_count){
        .reader = {.fs = fs, .version = &count->version, .done = count_on_names_read},
        .version = {.file = *file, .value = blob_copy(record_value)},
        .done = done,
        .arg = arg};
    struct links_version *version = &count->version;
    error = file_names_open(&version->arena, blob_slice(version->value), &version->names);
    assert(error == 0);
    fs->chunks->link_cleanups++;
    name_reader_run(&count->reader);
}
