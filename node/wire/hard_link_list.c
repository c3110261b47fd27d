/* hard_link_list: decodes, checks and re-encodes the list of names in a file record. */
#include "wire/hard_link_list.h"

#include "base/byte_order.h"

enum { SPARE_NAMES = 2, FLAGS_AT = 1, NAME_COUNT_AT = 2 };

bool file_name_is_bucket(struct slice key)
{
    size_t size = strlen(FILE_BUCKETS);
    return key.size > size && memcmp(key.data, FILE_BUCKETS, size) == 0;
}

static void split_bucket_count(struct file_name *name)
{
    name->key.size -= FILE_BUCKET_COUNT_SIZE;
    uint32_t count = (uint32_t)load_le(name->key.data + name->key.size, FILE_BUCKET_COUNT_SIZE);
    name->links = count & ~(uint32_t)FILE_BUCKET_CHANGED;
    name->changed = (count & FILE_BUCKET_CHANGED) != 0;
}

int file_names_open(struct arena *arena, struct slice record, struct file_names *ret)
{
    struct file_pieces pieces;
    int error = file_pieces_open(record, &pieces);
    if (error < 0)
        return error;
    struct file_names names = {
        .items = arena_alloc(arena, (pieces.name_count + SPARE_NAMES) * sizeof *names.items)};
    while (names.count < pieces.name_count) {
        struct file_name *name = &names.items[names.count];
        error = file_name_take(&pieces.names, &name->key);
        assert(error == 0); /* file_pieces_open() has validated them */
        name->links = 1;
        if (pieces.buckets && file_name_is_bucket(name->key) &&
            name->key.size > strlen(FILE_BUCKETS) + FILE_BUCKET_COUNT_SIZE)
            split_bucket_count(name);
        name->sure = names.count++ < pieces.sure_count;
        name->found = name->sure ? NAME_TRUSTED : NAME_DOUBTED;
    }
    *ret = names;
    return 0;
}

struct file_name *file_names_find(const struct file_names *names, struct slice key)
{
    for (size_t i = 0; i < names->count; i++)
        if (slice_equal(names->items[i].key, key))
            return &names->items[i];
    return NULL;
}

int file_names_add(struct file_names *names, struct slice key)
{
    struct file_name *existing = file_names_find(names, key);
    if (names->count == 1 && !names->told && !file_name_is_bucket(names->items[0].key))
        names->items[0].sure = false; /* unlinking an only name leaves the record unchanged */
    if (existing) {
        existing->sure = false;
        return 0;
    }
    size_t size = key.size;
    for (size_t i = 0; i < names->count; i++)
        size += names->items[i].key.size;
    bool full = names->count >= FILE_NAMES_MAX || size > FILE_NAMES_SIZE_MAX;
    if (full && !file_name_is_bucket(key)) /* buckets are exempt from the limits */
        return -EMLINK;
    bool bucket = file_name_is_bucket(key);
    names->items[names->count++] =
        (struct file_name){.key = key, .links = !bucket, .changed = bucket};
    return 0;
}

static struct file_name *first_with(const struct file_names *names, enum file_name_found found)
{
    for (size_t i = 0; i < names->count; i++)
        if (names->items[i].found == found)
            return &names->items[i];
    return NULL;
}

struct file_name *file_names_pending(const struct file_names *names)
{
    return first_with(names, NAME_READING);
}

struct file_name *file_names_next(const struct file_names *names)
{
    struct file_name *doubted = first_with(names, NAME_DOUBTED);
    if (doubted)
        return doubted;
    if (first_with(names, NAME_READING) || first_with(names, NAME_REFERS) ||
        first_with(names, NAME_UNKNOWN))
        return NULL;
    for (size_t i = 0; i < names->count; i++) /* prefer a name to a bucket */
        if (names->items[i].found == NAME_TRUSTED && !file_name_is_bucket(names->items[i].key))
            return &names->items[i];
    return first_with(names, NAME_TRUSTED);
}

static bool is_unlinked(const struct file_name *name)
{
    return name->found == NAME_GONE || name->found == NAME_INLINE;
}

void file_name_set_result(struct file_name *name, const struct toystore_result *result,
                          const struct toystore_op *file)
{
    struct op_id wanted = op_from_public(*file);
    bool known = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
    name->found = known && !result->sloppy ? NAME_GONE : NAME_UNKNOWN;
    name->shown = result->op;
    if (name->shown.sequence == 0 && result->version_count > 0) /* only sloppy puts */
        name->shown = result->versions[0].op;
    for (size_t i = 0; i < result->version_count && is_unlinked(name); i++) {
        const struct toystore_version *version = &result->versions[i];
        struct op_id referred = op_from_public(version->attributes.file);
        bool same = op_id_equal(&referred, &wanted);
        if (version->attributes.flags & TOYSTORE_FLAG_MOVING) /* a rename from or to this name */
            name->found = NAME_UNKNOWN;
        else if (same && (version->kind == TOYSTORE_REFERENCE || file_name_is_bucket(name->key)))
            name->found = NAME_REFERS;
        else if (same && version->kind == TOYSTORE_FILE)
            name->found = NAME_INLINE;
    }
}

size_t file_names_count(const struct file_names *names)
{
    size_t count = 0;
    for (size_t i = 0; i < names->count; i++)
        count += !is_unlinked(&names->items[i]);
    return count;
}

size_t file_names_links(const struct file_names *names)
{
    size_t links = 0;
    for (size_t i = 0; i < names->count; i++)
        links += is_unlinked(&names->items[i]) ? 0 : names->items[i].links;
    return max_size(links, file_names_count(names) > 0); /* an existing bucket has at least one */
}

static void swap(struct file_name *a, struct file_name *b)
{
    struct file_name old = *a;
    *a = *b;
    *b = old;
}

bool file_names_reconcile(struct file_names *names, struct slice gone, bool quiet)
{
    bool deleted = file_names_count(names) == 0 && (quiet || !first_with(names, NAME_INLINE));
    bool changed = false;
    size_t kept = 0;
    for (size_t i = 0; i < names->count; i++) {
        struct file_name *name = &names->items[i];
        bool is_dead = name->found == NAME_GONE || (quiet && name->found == NAME_INLINE);
        if (is_dead && (deleted || quiet || slice_equal(name->key, gone)))
            continue;
        bool sure = name->sure ? !is_dead : quiet && name->found == NAME_REFERS;
        changed = changed || sure != name->sure;
        name->sure = sure;
        swap(name, &names->items[kept++]);
    }
    names->forgotten = names->count - kept;
    names->count = kept;
    return changed || names->forgotten > 0;
}

unsigned file_names_flags(size_t count, size_t sure_count)
{
    assert(sure_count <= count);
    size_t doubted = count - sure_count;
    if (sure_count == 0 || doubted > FILE_DOUBT_MAX)
        return 0;
    return FILE_FLAG_SURE | (unsigned)doubted << FILE_DOUBT_SHIFT;
}

static void put_name(struct buf *out, const struct file_name *name)
{
    bool bucket = file_name_is_bucket(name->key);
    size_t field_size = name->key.size + (bucket ? FILE_BUCKET_COUNT_SIZE : 0);
    append_le(out, field_size, 2);
    buf_append(out, name->key.data, name->key.size);
    uint32_t count = name->links | (name->changed ? (uint32_t)FILE_BUCKET_CHANGED : 0);
    if (bucket)
        append_le(out, count, FILE_BUCKET_COUNT_SIZE);
}

/* Encodes the names whose flag equals `sure`, and returns their number. */
static size_t put_names(struct buf *out, const struct file_names *names, bool sure)
{
    size_t count = 0;
    for (size_t i = 0; i < names->count; i++) {
        if (names->items[i].sure != sure)
            continue;
        put_name(out, &names->items[i]);
        count++;
    }
    return count;
}

void file_names_encode(struct buf *out, struct slice record, const struct file_names *names)
{
    struct file_pieces pieces;
    int error = file_pieces_open(record, &pieces);
    assert(error == 0);
    size_t head = out->size;
    size_t names_at = (size_t)(pieces.names.data - record.data);
    buf_append(out, record.data, names_at);
    size_t sure_count = put_names(out, names, true);
    put_names(out, names, false);
    size_t rest_at = names_at + pieces.names.size;
    buf_append(out, record.data + rest_at, record.size - rest_at);
    uint8_t *bytes = out->blob->data + head;
    bool has_buckets = false;
    for (size_t i = 0; i < names->count; i++)
        has_buckets = has_buckets || file_name_is_bucket(names->items[i].key);
    bytes[0] = file_record_format(pieces.is_indexed, has_buckets);
    bytes[FLAGS_AT] =
        (uint8_t)((bytes[FLAGS_AT] & FILE_FLAG_TAIL) | file_names_flags(names->count, sure_count));
    store_le(bytes + NAME_COUNT_AT, names->count, 2);
}

void file_names_encode_empty(struct buf *out, struct slice key)
{
    enum { HEAD_SIZE = 36 };
    const uint8_t head[HEAD_SIZE] = {FILE_RECORD_FORMAT};
    struct file_name name = {.key = key, .links = 1, .sure = true};
    file_names_encode(out, slice_of(head, sizeof head),
                      &(struct file_names){.items = &name, .count = 1});
}
