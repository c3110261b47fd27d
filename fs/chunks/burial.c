/* burial: the names of a file are settled: which of them refer to it, now that one is gone or may
 * be? The file record forgets the others (chunks/links.c has the rules); when none does, the record
 * is deleted, and then what it named (chunks/reclaim.c).
 *
 *   1. the record is read, and each name that may have gone is looked at; a stat ends here;
 *   2. what stands at these now becomes durable: a name that came back after a power loss would
 *      refer to nothing;
 *   3. the record is put without them;
 *   4. or, when no name is left, what it consists of is read, the record is deleted, and its chunks
 *      are left to chunks/reclaim.c.
 *
 * Of a name in a bucket (chunks/link_buckets.h) all of this happens to the bucket, and then, if
 * that goes, to the record, of which it is a name.
 *
 * When somebody changes the record meanwhile, it begins anew. Of each file one burial is under way
 * in a mount, and names that go meanwhile join it. Where they are many, the next ones wait: who
 * removes all names of a file would else change its record for ever before a burial has, and each
 * look at the file looks at all names that are in doubt.
 *
 * Enters from what removes and replaces names, and from stat; leaves to chunks/links.c,
 * chunks/record_load.c, store/submit.c and chunks/reclaim.c. */
#include "chunks/link_buckets.h"
#include "chunks/links.h"
#include "chunks/reclaim.h"
#include "chunks/record_load.h"
#include "chunks/segments.h"
#include "chunks/chunk_refs.h"

#include <stdlib.h>

enum {
    BURIAL_TRIES = 10,
    BURIAL_LOOKS_MAX = 16, /* at once */
    BURIAL_WAIT_MS = 15000,
    BURIAL_STEP_MS = 1000,
    BURIAL_JOIN_MS = 1000, /* one that waits for longer may wait for a disk that does not answer */
    BURIAL_GONE_MAX = 16   /* names that have gone: the next one waits until they are settled */
};

struct burial {
    struct fs *fs;
    struct links_version version;
    struct slice *gone; /* owned; names that are none any more; an empty one: not known */
    size_t gone_count;
    size_t gone_before; /* this look at the record; later ones want another one */
    uint64_t looked_ns; /* when that began */
    struct waitq held;  /* names that are to go once these are settled */
    bool counts;        /* for a stat: only names in doubt are looked at */
    int strict;         /* of reads; a stat has its answer also where there is no quorum */
    bool quiet;         /* nobody is adding or removing a name */
    size_t sure;        /* names that were not in doubt when the record was read */
    unsigned tries, open, waited_ms;
    struct file_record record; /* decoded only to be deleted */
    struct extent_map map;
    links_count_fn *done; /* NULL once it was told */
    void *arg;
};

/* One look at a name. */
struct name_look {
    struct burial *burial;
    struct file_name *name;
};

static void tell(struct burial *burial, int error, size_t count)
{
    links_count_fn *done = burial->done;
    burial->done = NULL;
    if (done)
        done(burial->arg, error, (unsigned)count);
}

/* ---- names that have gone ---- */

static void names_gone(struct burial *burial, struct slice key)
{
    size_t size = (burial->gone_count + 1) * sizeof *burial->gone;
    burial->gone = base_realloc(burial->gone, size);
    burial->gone[burial->gone_count++] = slice_of(base_string(key), key.size);
}

static bool more_gone(const struct burial *burial)
{
    return burial->gone_count > burial->gone_before;
}

static bool has_gone(const struct burial *burial, struct slice key)
{
    for (size_t i = 0; i < burial->gone_before; i++)
        if (burial->gone[i].size == 0 || slice_equal(burial->gone[i], key))
            return true;
    return false;
}

/* The first `count` are settled. */
static void drop_gone(struct burial *burial, size_t count)
{
    for (size_t i = 0; i < count; i++)
        slice_free(burial->gone[i]);
    burial->gone_count -= count;
    burial->gone_before = 0;
    for (size_t i = 0; i < burial->gone_count; i++)
        burial->gone[i] = burial->gone[i + count];
}

/* ---- from a look at the record to the next ---- */

static void burial_got_record(void *arg, const struct toystore_result *result);

static void look_at_record(struct burial *burial)
{
    burial->gone_before = burial->gone_count;
    burial->looked_ns = fs_now_ns(burial->fs);
    links_get(burial->fs, &burial->version.file, burial->strict, burial_got_record, burial);
}

static void burial_free(struct burial *burial)
{
    struct file_key key;
    file_record_key(&key, &burial->version.file);
    if (map_get(&burial->fs->chunks->settling, file_key_slice(&key)) == burial)
        map_remove(&burial->fs->chunks->settling, file_key_slice(&key));
    drop_gone(burial, burial->gone_count);
    extent_map_free(&burial->map);
    file_record_free(&burial->record);
    links_version_free(&burial->version);
    free(burial->gone);
    free(burial);
}

static void burial_end(struct burial *burial, int error)
{
    struct fs *fs = burial->fs;
    struct waitq held = {0};
    waitq_move(&held, &burial->held);
    tell(burial, error, 0);
    if (error == 0)
        drop_gone(burial, burial->gone_before);
    if (more_gone(burial)) {
        burial->tries = burial->waited_ms = 0;
        look_at_record(burial);
    } else {
        burial_free(burial);
        fs->chunks->burials--;
    }
    waitq_wake(&held, 0);
    reclaim_run(fs);
}

/* Published to meanwhile, or its names have changed. */
static void burial_again(struct burial *burial)
{
    if (++burial->tries < BURIAL_TRIES)
        look_at_record(burial);
    else
        burial_end(burial, -ETIMEDOUT);
}

/* ---- no name refers to it any more ---- */

/* One name less of the file. */
static void bucket_gone(const struct burial *burial)
{
    struct toystore_op file = links_file(&burial->version.file);
    struct file_key key;
    file_record_key(&key, &burial->version.file);
    links_settle(burial->fs, &file, file_key_slice(&key), NULL, NULL);
}

static void record_deleted(void *arg, const struct toystore_result *result)
{
    struct burial *burial = arg;
    if (result->status == TOYSTORE_CONFLICT) {
        burial_again(burial);
        return;
    }
    bool deleted = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
    if (deleted)
        burial->fs->deleted(burial->fs, &burial->version.file);
    if (deleted && is_bucket(&burial->version.file)) {
        bucket_gone(burial);
    } else if (result->status == TOYSTORE_OK && !result->sloppy) {
        static const struct extent_map nothing;
        struct segments gone = {0};
        struct chunk_refs named = {0};
        chunk_refs_replace(&named, &burial->map, &nothing, &gone);
        reclaim_replaced(
            burial->fs, &burial->version.file,
            &(struct replaced_record){.old = burial->version.op, .gone = &gone, .map = &nothing});
        chunk_refs_free(&named);
        segments_free(&gone);
    }
    burial_end(burial, 0);
}

static void extents_known(void *arg, int error)
{
    struct burial *burial = arg;
    if (error < 0) { /* what it names would be known to nobody: then all stays */
        burial_end(burial, error);
        return;
    }
    struct file_key key;
    file_record_key(&key, &burial->version.file);
    struct match match;
    match_of(&match, &burial->version.op, NULL);
    struct toystore_request request = put_over(file_key_slice(&key), TOYSTORE_TOMBSTONE, &match);
    fs_submit(burial->fs, &request, record_deleted, burial);
}

static void delete_record(struct burial *burial)
{
    const struct links_version *version = &burial->version;
    extent_map_free(&burial->map);
    file_record_free(&burial->record);
    if (file_record_decode(blob_slice(version->value), &version->file, &burial->record) < 0)
        burial_end(burial, -EIO);
    else
        record_load(burial->fs, &version->file, &burial->record, NULL, &burial->map, extents_known,
                    burial);
}

/* ---- of a bucket, the record says how many names it has ---- */

static size_t sure_count(const struct burial *burial)
{
    const struct file_names *names = &burial->version.names;
    size_t count = 0;
    for (size_t i = 0; i < names->count; i++)
        count += names->items[i].sure;
    return count;
}

static void bucket_counted(void *arg, int error, const struct links_record *record)
{
    (void)error; /* who looks at the file next comes back */
    (void)record;
    burial_end(arg, 0);
}

/* Who removes a name with the raw client does not say so before. */
static void names_settled(struct burial *burial, int error)
{
    const struct toystore_op *list = &burial->version.file;
    size_t count = sure_count(burial);
    if (error < 0 || !is_bucket(list))
        burial_end(burial, error);
    else if (burial->quiet)
        links_set_bucket_count(burial->fs, list, count, bucket_counted, burial);
    else if (count != burial->sure)
        links_adjust_bucket_count(burial->fs, &(struct seen){.file = links_file(list)}, list,
                                  (int)count - (int)burial->sure, false, bucket_counted, burial);
    else
        burial_end(burial, 0);
}

/* ---- the record forgets names ---- */

static void names_put(void *arg, const struct toystore_result *result)
{
    struct burial *burial = arg;
    if (result->status == TOYSTORE_CONFLICT) {
        burial_again(burial);
        return;
    }
    if (result->status == TOYSTORE_OK)
        links_put_done(burial->fs, &burial->version, &result->op);
    names_settled(burial, error_of(result));
}

static void put_names(struct burial *burial)
{
    if (burial->version.names.count == 0)
        delete_record(burial);
    else
        links_put(burial->fs, &burial->version, names_put, burial);
}

static void names_synced(void *arg, const struct toystore_result *result)
{
    struct burial *burial = arg;
    if (result->status == TOYSTORE_OK)
        put_names(burial);
    else
        burial_end(burial, error_of(result));
}

static void sync_forgotten(struct burial *burial)
{
    const struct file_names *names = &burial->version.names;
    struct toystore_bytes *keys = base_alloc((names->forgotten + 1) * sizeof *keys);
    struct toystore_op *ops = base_alloc((names->forgotten + 1) * sizeof *ops);
    for (size_t i = 0; i < names->forgotten; i++) {
        keys[i] = bytes_of(names->items[names->count + i].key);
        ops[i] = names->items[names->count + i].shown;
    }
    struct toystore_request request = {.type = TOYSTORE_SYNC,
                                       .key = keys[0],
                                       .keys = keys,
                                       .key_count = names->forgotten,
                                       .key_ops = ops};
    if (names->forgotten > 0)
        fs_submit(burial->fs, &request, names_synced, burial);
    else
        put_names(burial);
    free(keys);
    free(ops);
}

/* ---- which names refer to it? ---- */

static void waited(void *arg)
{
    struct burial *burial = arg;
    burial->waited_ms += BURIAL_STEP_MS;
    look_at_record(burial);
}

/* Somebody else may have taken a name away to put another file there, and finds now that this one
 * has gone: then it puts back what stood there. So the last name of several is given some time, but
 * for the end of a mount. */
static bool waits(struct burial *burial)
{
    struct fs *fs = burial->fs;
    const struct file_names *names = &burial->version.names;
    bool several =
        names->count > 1 || (names->count == 1 && file_name_is_bucket(names->items->key));
    if (is_bucket(&burial->version.file)) /* the record waits */
        return false;
    if (file_names_count(names) > 0 || !several || burial->quiet || fs->chunks->finished ||
        burial->waited_ms >= BURIAL_WAIT_MS)
        return false;
    fs->face.after(fs->face.arg, BURIAL_STEP_MS, waited, burial);
    return true;
}

/* Whether the record must be put. */
static bool settle_names(struct burial *burial)
{
    struct file_names *names = &burial->version.names;
    bool changed = file_names_reconcile(names, slice_of(NULL, 0), burial->quiet);
    size_t forgotten = names->forgotten;
    for (size_t i = 0; i < burial->gone_before; i++) {
        changed = file_names_reconcile(names, burial->gone[i], burial->quiet) || changed;
        forgotten += names->forgotten;
    }
    names->forgotten = forgotten;
    return changed;
}

static void looks_over(struct burial *burial)
{
    struct file_names *names = &burial->version.names;
    tell(burial, 0, file_names_links(names));
    if (!burial->strict) { /* can the doubts end? Nobody waits for that */
        burial->strict = 1;
        look_at_record(burial);
        return;
    }
    if (waits(burial))
        return;
    if (settle_names(burial) || names->count == 0)
        sync_forgotten(burial);
    else
        names_settled(burial, 0);
}

static void look_at_names(struct burial *burial);

static void burial_got_name(void *arg, const struct toystore_result *result)
{
    struct name_look *look = arg;
    struct burial *burial = look->burial;
    struct toystore_op file = links_file(&burial->version.file);
    file_name_set_result(look->name, result, &file);
    if (look->name->found == NAME_REFERS &&
        !burial->counts) /* a killed mount may have emptied it */
        links_check_key(burial->fs, &file, look->name->key);
    free(look);
    burial->open--;
    look_at_names(burial);
}

static void look_at_names(struct burial *burial)
{
    const struct file_names *names = &burial->version.names;
    struct file_name *name = NULL;
    while (burial->open < BURIAL_LOOKS_MAX && (name = file_names_next(names)) != NULL) {
        struct name_look *look = base_alloc(sizeof *look);
        *look = (struct name_look){burial, name};
        name->found = NAME_READING;
        burial->open++;
        struct toystore_request request = {
            .type = TOYSTORE_GET, .key = bytes_of(name->key), .strict = burial->strict};
        fs_submit(burial->fs, &request, burial_got_name, look);
    }
    if (burial->open == 0)
        looks_over(burial);
}

bool links_quiet(struct fs *fs, const struct toystore_version *version)
{
    return fs_wall_ns(fs) / 1000 - (int64_t)version->time_us > LINKS_QUIET_MS * 1000ll;
}

/* Names that buckets have are settled there. Was that all? */
static bool gone_elsewhere(struct burial *burial)
{
    const struct links_version *version = &burial->version;
    size_t kept = 0, before = burial->gone_before;
    for (size_t i = 0; i < burial->gone_count; i++) {
        struct toystore_op bucket;
        struct slice key = burial->gone[i];
        if (i < before && link_buckets_own_name(burial->fs, version, key, false) &&
            link_buckets_find(blob_slice(version->value), &version->file, key, &bucket)) {
            links_settle(burial->fs, &bucket, key, NULL, NULL);
            slice_free(key);
            burial->gone_before--;
        } else {
            burial->gone[kept++] = key;
        }
    }
    burial->gone_count = kept;
    return before > 0 && burial->gone_before == 0 && burial->done == NULL;
}

static void burial_got_record(void *arg, const struct toystore_result *result)
{
    struct burial *burial = arg;
    const struct file_names *names = &burial->version.names;
    int error = links_take(&burial->version, result);
    burial->quiet = error == 0 && links_quiet(burial->fs, &result->versions[0]);
    burial->sure = error == 0 ? sure_count(burial) : 0;
    if (error == -ENOENT && is_bucket(&burial->version.file))
        bucket_gone(burial); /* who removed it may not have said so */
    if (error < 0 || (burial->counts && !burial->quiet) || gone_elsewhere(burial)) {
        burial_end(burial, error == -ENOENT ? 0 : error);
        return;
    }
    for (size_t i = 0; i < names->count && !burial->counts; i++)
        if (has_gone(burial, names->items[i].key))
            names->items[i].found = NAME_DOUBTED;
    look_at_names(burial);
}

/* ---- the doors ---- */

static struct burial *burial_new(struct fs *fs, const struct toystore_op *file,
                                 links_count_fn *done, void *arg)
{
    struct burial *burial = base_alloc(sizeof *burial);
    *burial = (struct burial){
        .fs = fs, .version = {.file = *file}, .strict = 1, .done = done, .arg = arg};
    fs->chunks->burials++;
    return burial;
}

/* The one under way that names of the file may join; NULL: there is none. */
static struct burial *settling(struct fs *fs, const struct toystore_op *file)
{
    struct file_key record;
    file_record_key(&record, file);
    struct burial *burial = map_get(&fs->chunks->settling, file_key_slice(&record));
    bool stuck = burial && fs_now_ns(fs) - burial->looked_ns > BURIAL_JOIN_MS * 1000000ull;
    return stuck ? NULL : burial;
}

bool links_hold(struct fs *fs, const struct toystore_op *file, waitq_fn *go, void *arg)
{
    struct burial *burial = settling(fs, file);
    if (burial == NULL || burial->gone_count < BURIAL_GONE_MAX || burial->waited_ms > 0)
        return false;
    waitq_add(&burial->held, go, arg);
    return true;
}

void links_settle(struct fs *fs, const struct toystore_op *file, struct slice key,
                  links_count_fn *done, void *arg)
{
    struct file_key record;
    struct burial *burial = done ? NULL : settling(fs, file);
    if (burial) {
        names_gone(burial, key);
        return;
    }
    burial = burial_new(fs, file, done, arg);
    names_gone(burial, key);
    file_record_key(&record, file);
    if (done == NULL)
        map_put(&fs->chunks->settling, file_key_slice(&record), burial);
    look_at_record(burial);
}

void links_check(struct fs *fs, const struct toystore_op *bucket)
{
    struct file_key key;
    file_record_key(&key, bucket);
    if (settling(fs, bucket) == NULL) /* its own key is none of its names */
        links_settle(fs, bucket, file_key_slice(&key), NULL, NULL);
}

void links_check_key(struct fs *fs, const struct toystore_op *file, struct slice bucket_key)
{
    struct toystore_op bucket = *file;
    uint64_t number = 0;
    if (!file_name_is_bucket(bucket_key))
        return;
    for (unsigned i = 0; i < 2; i++) {
        uint8_t digit = bucket_key.data[strlen(FILE_BUCKETS) + 2 * sizeof file->session + i];
        number = number << 4 | (uint64_t)(digit < 'a' ? digit - '0' : digit - 'a' + 10);
    }
    bucket.sequence |= number << BUCKET_SHIFT;
    links_check(fs, &bucket);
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
    struct burial *burial = burial_new(fs, file, done, arg);
    struct links_version *version = &burial->version;
    burial->counts = true;
    burial->strict = 0;
    version->value = blob_copy(record_value);
    error = file_names_open(&version->arena, blob_slice(version->value), &version->names);
    assert(error == 0);
    look_at_names(burial);
}

void reclaim_file(struct fs *fs, const struct toystore_op *file)
{
    links_settle(fs, file, slice_of(NULL, 0), NULL, NULL);
}
