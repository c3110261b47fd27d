/* The identity of a mirror's source; see mirror_source_identity.h. */
#include "client/overlay/mirror_source_identity.h"

#include "base/hash.h"
#include "client/msgpack_readers.h"

#include <stdlib.h>

enum { FORMAT = 1, CODE_DIGITS = 8 };

uint64_t source_directory_id(const struct toystore_op *file)
{
    return hash64_seeded(slice_of(file->session, sizeof file->session), file->sequence) | 1;
}

uint64_t source_digest(const struct source *source)
{
    return hash64_seeded(slice_str(source->cluster), source->directory) | 1;
}

bool source_differs(const struct source *a, const struct source *b)
{
    return strcmp(a->cluster, b->cluster) != 0 ||
           (a->directory != 0 && b->directory != 0 && a->directory != b->directory);
}

uint32_t overwrite_code(const struct source *source, uint32_t cut)
{
    uint64_t digest = htole64(source_digest(source));
    return (uint32_t)hash64_seeded(slice_of(&digest, sizeof digest), cut) | 1;
}

uint32_t overwrite_code_parse(const char *text)
{
    if (text == NULL || strlen(text) != CODE_DIGITS ||
        strspn(text, "0123456789abcdef") != CODE_DIGITS)
        return 0;
    return (uint32_t)strtoul(text, NULL, 16);
}

void source_record_encode(const struct source_record *record, struct buf *out)
{
    wire_put_U64(out, FORMAT);
    wire_put_U64(out, record->mirror);
    wire_put_BYTES(out, slice_str(record->source.cluster));
    wire_put_U64(out, record->source.directory);
    wire_put_U64(out, record->overwritten_cut);
    wire_put_BYTES(out, slice_str(record->directory));
}

bool source_record_decode(struct slice bytes, struct source_record *ret)
{
    struct cursor cursor = cursor_of(bytes);
    *ret = (struct source_record){0};
    if (take_number(&cursor, UINT64_MAX) != FORMAT)
        return false;
    ret->mirror = take_u32(&cursor);
    struct slice text = take_text(&cursor, sizeof ret->source.cluster - 1);
    memcpy(ret->source.cluster, text.data, text.size);
    ret->source.directory = take_number(&cursor, UINT64_MAX);
    ret->overwritten_cut = take_u32(&cursor);
    text = take_text(&cursor, sizeof ret->directory - 1);
    memcpy(ret->directory, text.data, text.size);
    return !cursor.bad && ret->mirror != 0;
}
