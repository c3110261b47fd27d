/* The index of incremental backups; see index.h.
 *
 * The encoding is a sequence of NUL-terminated strings: MAGIC, the directory, the link of the next
 * archive, and then a path and a stamp for each file. With MAGIC_UNCHAINED there is no link.
 *
 * Every release ignores text behind the numbers of a stamp. What an older format has no place for
 * therefore follows the stamp of the top directory: CLUSTER_TAG and the cluster's id, and with
 * MAGIC_UNCHAINED also LINK_TAG and the link. An older release drops both when it writes. So it
 * does LOSS_TAG and BEGAN_TAG there, and KEPT_TAG and SET_BACK_TAG behind any stamp. */
#include "backup/index.h"

#include "vfs/owned.h"

#include <inttypes.h>
#include <stdlib.h>

#define MAGIC_UNCHAINED "toystore backup index 1"
#define MAGIC           "toystore backup index 2"
#define CLUSTER_TAG     " cluster="
#define LINK_TAG        " link="
#define LOSS_TAG        " loss="
#define BEGAN_TAG       " began="
#define KEPT_TAG        " kept"
#define SET_BACK_TAG    " setback"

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
           a->content_version == b->content_version && a->is_kept == b->is_kept;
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
        if (theirs != NULL && theirs->is_set_back)
            *mine = *theirs;
        else if (theirs == NULL || !stamp_equal(mine, theirs))
            *mine =
                (struct stamp){.mode = !theirs || stamp_same_kind(mine, theirs) ? mine->mode : 0,
                               .is_kept = theirs != NULL && theirs->is_kept};
    }
    MAP_EACH(entry, &other->stamps)
    {
        const struct stamp *theirs = entry->value;
        struct stamp unknown = {.mode = theirs->mode, .is_kept = theirs->is_kept};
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
    ret->is_kept = strstr(text, KEPT_TAG) != NULL;
    ret->is_set_back = strstr(text, SET_BACK_TAG) != NULL;
    return sscanf(text,
                  "%" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNd64 " %" SCNd64 " %" SCNo32
                  " %" SCNu32,
                  &ret->inode, &ret->size, &ret->links, &ret->ctime_ns, &ret->mtime_ns, &ret->mode,
                  &ret->content_version) >= 6;
}

static bool parse_tags(const char *text, struct index *index)
{
    const char *cluster = strstr(text, CLUSTER_TAG), *link = strstr(text, LINK_TAG);
    const char *loss = strstr(text, LOSS_TAG);
    if (loss)
        index->last_loss = strtoull(loss + strlen(LOSS_TAG), NULL, 16);
    const char *began = strstr(text, BEGAN_TAG);
    if (began)
        index->began_s = strtoll(began + strlen(BEGAN_TAG), NULL, 10);
    if (cluster) {
        cluster += strlen(CLUSTER_TAG);
        size_t size = strcspn(cluster, " ");
        if (size == 0 || size >= sizeof index->cluster)
            return false;
        memcpy(index->cluster, cluster, size);
        index->cluster[size] = '\0';
    }
    return link == NULL || chain_link_decode(slice_str(link + strlen(LINK_TAG)), &index->next);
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
        if (got > 0 && read_field(in, &line) > 0 && parse_stamp(line.text, &stamp) &&
            (path.text[0] != '\0' || parse_tags(line.text, ret)))
            index_put(ret, path.text, stamp);
        else
            verdict = INDEX_CORRUPT;
    }
    free(path.text);
    free(line.text);
    return verdict;
}

void index_encode(FILE *out, enum index_format format, const char *directory,
                  const struct index *index)
{
    bool chained = format == INDEX_FORMAT_CHAINED;
    struct buf encoded = {0};
    chain_link_encode(&encoded, &index->next);
    buf_append(&encoded, "", 1);
    const char *link = (const char *)buf_slice(&encoded).data;
    fprintf(out, "%s%c%s%c", chained ? MAGIC : MAGIC_UNCHAINED, 0, directory, 0);
    if (chained)
        fprintf(out, "%s%c", link, 0);
    MAP_EACH(entry, &index->stamps)
    {
        const struct stamp *stamp = entry->value;
        fwrite(entry->key, 1, entry->key_size, out);
        fprintf(out,
                "%c%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRId64 " %" PRId64 " %" PRIo32
                " %" PRIu32,
                0, stamp->inode, stamp->size, stamp->links, stamp->ctime_ns, stamp->mtime_ns,
                stamp->mode, stamp->content_version);
        if (stamp->is_kept)
            fputs(KEPT_TAG, out);
        if (stamp->is_set_back)
            fputs(SET_BACK_TAG, out);
        if (entry->key_size == 0 && index->last_loss != 0)
            fprintf(out, LOSS_TAG "%" PRIx64, index->last_loss);
        if (entry->key_size == 0 && index->began_s != 0)
            fprintf(out, BEGAN_TAG "%" PRId64, index->began_s);
        if (entry->key_size == 0 && index->cluster[0] != '\0')
            fprintf(out, CLUSTER_TAG "%s", index->cluster);
        if (entry->key_size == 0 && !chained)
            fprintf(out, LINK_TAG "%s", link);
        fputc(0, out);
    }
    buf_free(&encoded);
}
