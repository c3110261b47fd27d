/* The flat store: four buckets, each one directory with `files` names. A name is a letter for its
 * tenth of the directory, "-" and its number, like "f-0500000".
 *
 *   plain             inline files
 *   versioned         each key has a visible file, a version list, and the data of one version
 *   plain-queue       1,000 evenly spread files are left. The snapshot keeps the deleted ones
 *   versioned-queue   likewise, and the list of each deleted key has a delete marker
 *
 * The keys come in *runs*, each ascending, which are sorted by their first keys. */
#include "scale_keys.h"

#include "fs/core/chunks/file_record.h"
#include "fs/core/store/s3_bucket_xattr.h"
#include "rules/hidden_bucket_dirs.h"
#include "vfs/versions/list.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

enum { LEFT_IN_QUEUE = 1000, NAME_SIZE = 32, RUNS_MAX = 32, FILES_PER_BUCKET = 1 << 30 };

static const struct bucket {
    const char *name;
    bool is_versioned, is_queue;
} buckets[] = {{"plain", false, false},
               {"versioned", true, false},
               {"plain-queue", false, true},
               {"versioned-queue", true, true}};

struct run;
typedef void make_fn(const struct run *run, uint64_t number, struct scale_key *ret);

struct run {
    const struct scale_store *store;
    const struct bucket *bucket;
    uint64_t count;
    make_fn *make;
    char prefix[PART_KEY_SIZE_MAX]; /* of the bucket's entries */
};

/* ---- an object ---- */

struct object {
    char name[NAME_SIZE];
    bool is_deleted;
    uint64_t file; /* the number of its visible file; that of its data file is the next */
    struct object_version version;
};

static struct op_id bucket_id_of(const struct run *run)
{
    return scale_id(ID_BUCKET, (uint64_t)(run->bucket - buckets));
}

/* Returns the distance between the numbers of two objects that are not deleted. */
static uint64_t live_step(const struct run *run)
{
    return run->bucket->is_queue ? run->store->files / LEFT_IN_QUEUE : 1;
}

static struct object object_of(const struct run *run, uint64_t number)
{
    struct object object = {.is_deleted = number % live_step(run) != 0,
                            .file =
                                (uint64_t)(run->bucket - buckets) * FILES_PER_BUCKET + 2 * number};
    snprintf(object.name, sizeof object.name, "%c-%08llu",
             (char)('a' + number * 10 / run->store->files), (unsigned long long)number);
    struct toystore_op identity = op_to_public(scale_id(ID_VERSION, object.file));
    object.version = (struct object_version){
        .id = version_id_of_op(&identity),
        .is_marker = object.is_deleted,
        .order = 1,
        .created_ns = ((int64_t)run->store->snapshot_us + (object.is_deleted ? 1 : -1)) * 1000,
        .size = object.is_deleted ? 0 : CONTENT_BYTES,
        .identity = identity,
        .place = ""};
    return object;
}

static void append_name(struct buf *key, const char *name)
{
    buf_append(key, "/", 1);
    buf_append(key, name, strlen(name));
}

static void append_visible_key(struct buf *key, const struct run *run, const struct object *object)
{
    key_join(key, slice_str(run->prefix), slice_str(object->name));
}

static void append_data_key(struct buf *key, const struct run *run, const struct object *object)
{
    char name[OP_TEXT_SIZE + 1];
    struct op_id identity = op_from_public(object->version.identity);
    op_text(name, &identity);
    annex_prefix(key, slice_str(run->prefix), ANNEX_VERSIONS);
    append_name(key, name);
}

static void describe_versioned(struct scale_key *ret, enum toystore_kind kind, struct op_id file,
                               uint64_t size, uint64_t rdev)
{
    struct version *version = &ret->record.reg.version;
    scale_describe(version, kind, S_IFREG | 0644, file, size);
    version->attributes.flags = FLAG_VERSIONED;
    version->attributes.rdev = rdev;
}

static void describe_twin(struct scale_key *ret, const struct object *object, uint64_t file)
{
    describe_versioned(
        ret, TOYSTORE_REFERENCE, scale_id(ID_FILE, file), CONTENT_BYTES,
        version_twin(slice_str(object->name), op_from_public(object->version.identity)));
}

static void make_entry(const struct run *run, uint64_t number, struct scale_key *ret)
{
    struct object object = object_of(run, number);
    struct version *version = &ret->record.reg.version;
    struct version tombstone = *version;
    append_visible_key(&ret->key, run, &object);
    scale_describe(version, TOYSTORE_FILE, S_IFREG | 0644, scale_id(ID_FILE, object.file),
                   CONTENT_BYTES);
    if (object.is_deleted) {
        scale_add_old_version(run->store, ret, object.file);
        *version = tombstone;
    } else if (run->bucket->is_versioned) {
        describe_twin(ret, &object, object.file);
    } else {
        scale_append_content(&ret->value, object.file);
    }
}

static void make_list(const struct run *run, uint64_t number, struct scale_key *ret)
{
    struct object object = object_of(run, number);
    struct list_entry entry = {object.version, ENTRY_STORED};
    uint32_t data_files = !object.is_deleted;
    version_list_encode(&(struct version_list){.entries = &entry, .count = 1}, &ret->value);
    describe_versioned(
        ret, TOYSTORE_FILE, scale_id(ID_LIST, object.file), ret->value.size,
        version_tally_pack(slice_str(object.name), (struct version_tally){data_files, data_files}));
    annex_list_name_encode(object.name);
    annex_prefix(&ret->key, slice_str(run->prefix), ANNEX_LISTS);
    append_name(&ret->key, object.name);
}

static void make_data_entry(const struct run *run, uint64_t number, struct scale_key *ret)
{
    struct object object = object_of(run, number * live_step(run));
    append_data_key(&ret->key, run, &object);
    describe_twin(ret, &object, object.file + 1);
}

/* Replaces `*list` by one that also has this extended attribute, and frees `value`. */
static void add_xattr(struct blob **list, const char *name, struct buf *value)
{
    struct blob *old = *list;
    *list = NULL;
    if (xattr_set(blob_slice(old), slice_str(name), buf_slice(value), 0, list) < 0)
        abort();
    blob_unref(&old);
    buf_free(value);
}

static void make_file_record(const struct run *run, uint64_t number, struct scale_key *ret)
{
    struct object object = object_of(run, number / 2 * live_step(run));
    const struct object_version *version = &object.version;
    uint64_t file = object.file + number % 2;
    struct buf name = {0}, content = {0}, stamp = {0}, label = {0};
    struct blob *xattrs = NULL;
    (number % 2 ? append_data_key : append_visible_key)(&name, run, &object);
    scale_append_content(&content, object.file);
    version_stamp_encode(&(struct version_stamp){version->id, version->identity,
                                                 op_to_public(bucket_id_of(run)),
                                                 slice_str(object.name)},
                         &stamp);
    version_label_encode(version, &label);
    add_xattr(&xattrs, XATTR_VERSION, &stamp);
    add_xattr(&xattrs, XATTR_LABEL "first", &label);
    struct slice names[] = {buf_slice(&name)};
    struct segment patch = {
        .state = SEGMENT_MEMORY, .size = CONTENT_BYTES, .data = content.blob->data};
    struct extent extent = {.size = CONTENT_BYTES, .segment = &patch};
    scale_append_part(&ret->key, KEY_FILES, file, NULL);
    file_record_encode(&ret->value, &(struct file_record){.names = names,
                                                          .name_count = 1,
                                                          .sure_count = 1,
                                                          .extents = {.items = &extent, .count = 1},
                                                          .xattrs = blob_slice(xattrs)});
    describe_versioned(ret, TOYSTORE_INTERNAL, scale_id(ID_FILE, file), CONTENT_BYTES, 0);
    blob_unref(&xattrs);
    buf_free(&name);
    buf_free(&content);
}

/* ---- a bucket ---- */

static void set_directory_xattr(struct scale_key *ret, const char *name, const char *text)
{
    struct blob *xattrs = NULL;
    struct buf value = {0};
    buf_append(&value, text, strlen(text));
    add_xattr(&xattrs, name, &value);
    struct blob *extra = xattr_to_extra(blob_slice(xattrs));
    buf_append(&ret->extra, extra->data, blob_slice(extra).size);
    blob_unref(&extra);
    blob_unref(&xattrs);
}

static void make_bucket(const struct run *run, uint64_t number, struct scale_key *ret)
{
    (void)number;
    buf_append(&ret->key, run->bucket->name, strlen(run->bucket->name));
    scale_make_directory(ret, bucket_id_of(run));
    if (run->bucket->is_versioned) {
        set_directory_xattr(ret, XATTR_BUCKET_MARK, "1");
        ret->record.reg.version.attributes.flags |= FLAG_VERSIONED;
    }
}

static void make_settings(const struct run *run, uint64_t number, struct scale_key *ret)
{
    char text[PART_KEY_SIZE_MAX];
    struct op_id id = bucket_id_of(run);
    struct toystore_bytes key = key_part(text, KEY_BUCKETS, &id, NULL);
    (void)number;
    buf_append(&ret->key, key.data, key.size);
    bucket_settings_encode(&(struct bucket_settings){.versioning = BUCKET_VERSIONING_ENABLED},
                           &ret->value);
    ret->record.reg.version.kind = TOYSTORE_INTERNAL;
}

static void make_annex(const struct run *run, enum annex_kind kind, struct scale_key *ret)
{
    annex_key(&ret->key, slice_of(NULL, 0), slice_str(run->prefix), kind);
    scale_make_directory(ret, annex_id(slice_str(run->prefix), kind));
}

static void make_annex_of_lists(const struct run *run, uint64_t number, struct scale_key *ret)
{
    (void)number;
    make_annex(run, ANNEX_LISTS, ret);
}

static void make_annex_of_data(const struct run *run, uint64_t number, struct scale_key *ret)
{
    (void)number;
    make_annex(run, ANNEX_VERSIONS, ret);
    set_directory_xattr(ret, XATTR_ANNEX_OWNER, run->prefix);
}

/* ---- the runs ---- */

static struct run runs[RUNS_MAX];
static size_t run_count;

static int by_first_key(const void *one, const void *other)
{
    struct scale_key a = {0}, b = {0};
    ((const struct run *)one)->make(one, 0, &a);
    ((const struct run *)other)->make(other, 0, &b);
    int order = slice_compare(buf_slice(&a.key), buf_slice(&b.key));
    scale_key_free(&a);
    scale_key_free(&b);
    return order;
}

static void add_run(struct run run, make_fn *make, uint64_t count)
{
    assert(run_count < RUNS_MAX);
    run.make = make;
    run.count = count;
    runs[run_count++] = run;
}

static void plan_runs(const struct scale_store *store)
{
    for (size_t i = 0; i < ARRAY_COUNT(buckets); i++) {
        struct run run = {.store = store, .bucket = &buckets[i]};
        struct op_id id = bucket_id_of(&run);
        uint64_t live = store->files / live_step(&run);
        key_part(run.prefix, KEY_DIRS, &id, NULL);
        add_run(run, make_bucket, 1);
        add_run(run, make_entry, store->files);
        if (!buckets[i].is_versioned)
            continue;
        add_run(run, make_settings, 1);
        add_run(run, make_annex_of_lists, 1);
        add_run(run, make_annex_of_data, 1);
        add_run(run, make_list, store->files);
        add_run(run, make_data_entry, live);
        add_run(run, make_file_record, 2 * live);
    }
    qsort(runs, run_count, sizeof *runs, by_first_key);
}

static uint64_t flat_count(const struct scale_store *store)
{
    uint64_t count = 0;
    if (run_count == 0)
        plan_runs(store);
    for (size_t i = 0; i < run_count; i++)
        count += runs[i].count;
    return count;
}

static void flat_make(const struct scale_store *store, uint64_t number, struct scale_key *ret)
{
    const struct run *run = runs;
    assert(run_count > 0 && run->store == store);
    for (; number >= run->count; run++)
        number -= run->count;
    run->make(run, number, ret);
}

const struct scale_shape scale_flat = {flat_count, flat_make};
