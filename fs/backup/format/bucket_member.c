/* Names, encodes and decodes the members that describe buckets; see bucket_member.h. */
#include "backup/format/bucket_member.h"

#include "backup/format/format.h"
#include "client/msgpack_readers.h"
#include "wire/pack.h"

#include <inttypes.h>
#include <stdio.h>

static const char *const prefixes[] = {[BUCKET_MEMBER_SETTINGS] = BACKUP_BUCKETS "settings-",
                                       [BUCKET_MEMBER_KEY] = BACKUP_BUCKETS "key-",
                                       [BUCKET_MEMBER_DATA] = BACKUP_BUCKETS "data-",
                                       [BUCKET_MEMBER_VOID] = BACKUP_BUCKETS "void-",
                                       [BUCKET_MEMBER_REMOVED] = BACKUP_BUCKETS "removed-"};

void bucket_member_name(enum bucket_member_kind kind, uint64_t number, const struct version_id *id,
                        char ret[BUCKET_MEMBER_NAME_SIZE])
{
    char text[VERSION_ID_TEXT_SIZE] = "";
    if (id)
        version_id_format(id, text);
    snprintf(ret, BUCKET_MEMBER_NAME_SIZE, "%s%016" PRIx64 "%s%s", prefixes[kind], number,
             id ? "." : "", text);
}

enum bucket_member_kind bucket_member_kind_of(const char *name)
{
    enum bucket_member_kind kind = 0;
    while (kind < BUCKET_MEMBER_UNKNOWN &&
           strncmp(name, prefixes[kind], strlen(prefixes[kind])) != 0)
        kind++;
    return kind;
}

static const char *take_path(struct cursor *cursor, bool is_bucket, struct arena *arena)
{
    struct slice text = take_text(cursor, TOYSTORE_KEY_SIZE_MAX);
    cursor->bad = cursor->bad || !saved_path_is_valid(text, is_bucket);
    return arena_string(arena, text);
}

static void decode_removed(struct cursor *cursor, struct bucket_member *ret)
{
    size_t most = (size_t)(cursor->end - cursor->at) / VERSION_ID_SIZE + 1;
    ret->removed = arena_alloc(&ret->arena, most * sizeof *ret->removed);
    while (cursor_has_more(cursor)) {
        struct removed_version *removed = &ret->removed[ret->removed_count++];
        removed->key = take_path(cursor, false, &ret->arena);
        struct slice id = take_bytes(cursor);
        cursor->bad = cursor->bad || id.size != VERSION_ID_SIZE;
        memcpy(removed->id.bytes, id.data, min_size(id.size, VERSION_ID_SIZE));
    }
}

bool bucket_member_decode(const char *name, struct slice contents, struct bucket_member *ret)
{
    *ret = (struct bucket_member){.kind = bucket_member_kind_of(name)};
    if (ret->kind == BUCKET_MEMBER_DATA)
        return version_id_parse(strrchr(name, '.') + 1, &ret->id);
    if (ret->kind == BUCKET_MEMBER_VOID || ret->kind == BUCKET_MEMBER_UNKNOWN || contents.size == 0)
        return ret->kind == BUCKET_MEMBER_VOID;
    struct cursor cursor = cursor_of(contents);
    bool valid = true;
    ret->path = take_path(&cursor, true, &ret->arena);
    if (ret->kind == BUCKET_MEMBER_SETTINGS)
        valid =
            bucket_settings_decode(arena_copy(&ret->arena, take_bytes(&cursor)), &ret->settings);
    else if (ret->kind == BUCKET_MEMBER_KEY)
        valid = saved_key_decode(&cursor, &ret->saved);
    else
        decode_removed(&cursor, ret);
    return valid && !cursor.bad && cursor.at == cursor.end;
}

void bucket_member_encode(const struct bucket_member *member, struct buf *out)
{
    assert(member->kind == BUCKET_MEMBER_KEY || member->kind == BUCKET_MEMBER_REMOVED);
    pack_bytes(out, slice_str(member->path));
    if (member->kind == BUCKET_MEMBER_KEY)
        saved_key_encode(&member->saved, out);
    for (size_t i = 0; i < member->removed_count; i++) {
        pack_bytes(out, slice_str(member->removed[i].key));
        pack_bytes(out, slice_of(member->removed[i].id.bytes, VERSION_ID_SIZE));
    }
}

void bucket_member_decode_own(enum bucket_member_kind kind, struct slice contents,
                              struct bucket_member *ret)
{
    bool is_valid = bucket_member_decode(prefixes[kind], contents, ret);
    assert(is_valid);
}

void bucket_member_free(struct bucket_member *member)
{
    saved_key_free(&member->saved);
    arena_free(&member->arena);
    *member = (struct bucket_member){0};
}
