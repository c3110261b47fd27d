/* The index of incremental backups; see index.h.
 *
 * The encoding is a sequence of NUL-terminated strings: MAGIC, the directory, the link of the next
 * archive, and then a path and a stamp for each file. With MAGIC_UNCHAINED there is no link. */
#include "cli/backup/index.h"

#include "cli/backup/owned.h"

#include <inttypes.h>
#include <stdlib.h>

#define MAGIC_UNCHAINED "toystore backup index 1"
#define MAGIC           "toystore backup index 2"

static int64_t ns_of(struct timespec time)
{
    return (int64_t)((uint64_t)time.tv_sec * 1000000000 + (uint64_t)time.tv_nsec);
}

struct stamp stamp_of(const struct stat *attr, uint32_t content_version)
{
    return (struct stamp){.inode = attr->st_ino,
                          .size = S_ISDIR(attr->st_mode) ? 0 : (uint64_t)attr->st_size,
                          .links = S_ISDIR(attr->st_mode) ? 0 : attr->st_nlink,
                          .ctime_ns = ns_of(attr->st_ctim),
                          .mtime_ns = ns_of(attr->st_mtim),
                          .mode = attr->st_mode,
                          .content_version = content_version};
}

bool stamp_equal(const struct stamp *a, const struct stamp *b)
{
    return a->inode == b->inode && a->size == b->size && a->links == b->links &&
           a->ctime_ns == b->ctime_ns && a->mtime_ns == b->mtime_ns && a->mode == b->mode &&
           a->content_version == b->content_version;
}

bool stamp_same_kind(const struct stamp *before, const struct stamp *now)
{
    return before->mode != 0 && S_ISDIR(before->mode) == S_ISDIR(now->mode);
}

const struct stamp *index_get(const struct index *index, const char *path)
{
    return map_get(&index->stamps, slice_str(path));
}

void index_put(struct index *index, const char *path, struct stamp stamp)
{
    struct stamp *known = map_get(&index->stamps, slice_str(path));
    if (known)
        *known = stamp;
    else
        map_put(&index->stamps, slice_str(path), base_copy(&stamp, sizeof stamp));
}

void index_remove(struct index *index, const char *path)
{
    free(map_remove(&index->stamps, slice_str(path)));
}

void index_free(struct index *index)
{
    map_free_with_values(&index->stamps);
}

void index_merge(struct index *index, const struct index *other)
{
    if (index->next.chain == 0)
        index->next.chain = other->next.chain;
    index->next.number = max_u64(index->next.number, other->next.number);
    for (size_t i = 0; i < other->next.follows_count; i++)
        chain_link_allow(&index->next, other->next.follows[i]);
    MAP_EACH(entry, &index->stamps)
    {
        struct stamp *mine = entry->value;
        const struct stamp *theirs = map_get(&other->stamps, map_key(entry));
        if (theirs == NULL || !stamp_equal(mine, theirs))
            *mine =
                (struct stamp){.mode = !theirs || stamp_same_kind(mine, theirs) ? mine->mode : 0};
    }
    MAP_EACH(entry, &other->stamps)
    {
        struct stamp unknown = {.mode = ((const struct stamp *)entry->value)->mode};
        if (map_get(&index->stamps, map_key(entry)) == NULL)
            map_put(&index->stamps, map_key(entry), base_copy(&unknown, sizeof unknown));
    }
}

/* ---- encoding ---- */

struct field {
    char *text;
    size_t capacity;
};

/* Reads one NUL-terminated string into `field`. Returns 1 on success, 0 at the end of the file, and
 * -1 if the file ends inside the string. */
static int read_field(FILE *in, struct field *field)
{
    ssize_t size = getdelim(&field->text, &field->capacity, '\0', in);
    return size <= 0 ? 0 : field->text[size - 1] == '\0' ? 1 : -1;
}

/* Releases before 0.2.0 do not write the content version, and ignore it when they read. */
static bool parse_stamp(const char *text, struct stamp *ret)
{
    ret->content_version = 0;
    return sscanf(text,
                  "%" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNd64 " %" SCNd64 " %" SCNo32
                  " %" SCNu32,
                  &ret->inode, &ret->size, &ret->links, &ret->ctime_ns, &ret->mtime_ns, &ret->mode,
                  &ret->content_version) >= 6;
}

enum index_verdict index_decode(FILE *in, char **ret_directory, struct index *ret)
{
    struct field path = {0}, line = {0};
    enum index_verdict verdict = INDEX_NOT_AN_INDEX;
    *ret = (struct index){0};
    *ret_directory = NULL;
    bool has_magic = read_field(in, &line) > 0;
    bool chained = has_magic && strcmp(line.text, MAGIC) == 0;
    if (has_magic && (chained || strcmp(line.text, MAGIC_UNCHAINED) == 0) &&
        read_field(in, &path) > 0) {
        *ret_directory = base_string(slice_str(path.text));
        ret->next =
            (struct chain_link){.number = 1, .follows = {FOLLOWS_UNLABELLED}, .follows_count = 1};
        verdict = !chained || (read_field(in, &line) > 0 &&
                               chain_link_decode(slice_str(line.text), &ret->next))
                      ? INDEX_VALID
                      : INDEX_CORRUPT;
    }
    for (int got; verdict == INDEX_VALID && (got = read_field(in, &path)) != 0;) {
        struct stamp stamp;
        if (got > 0 && read_field(in, &line) > 0 && parse_stamp(line.text, &stamp))
            index_put(ret, path.text, stamp);
        else
            verdict = INDEX_CORRUPT;
    }
    free(path.text);
    free(line.text);
    return verdict;
}

void index_encode(FILE *out, const char *directory, const struct index *index)
{
    struct buf link = {0};
    chain_link_encode(&link, &index->next);
    fprintf(out, "%s%c%s%c%.*s%c", MAGIC, 0, directory, 0, (int)link.size,
            (const char *)buf_slice(&link).data, 0);
    buf_free(&link);
    MAP_EACH(entry, &index->stamps)
    {
        const struct stamp *stamp = entry->value;
        fwrite(entry->key, 1, entry->key_size, out);
        fprintf(out,
                "%c%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRId64 " %" PRId64 " %" PRIo32 " %" PRIu32
                "%c",
                0, stamp->inode, stamp->size, stamp->links, stamp->ctime_ns, stamp->mtime_ns,
                stamp->mode, stamp->content_version, 0);
    }
}
