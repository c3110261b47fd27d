/* The index of incremental backups; see incremental_index.h.
 *
 * The encoding is a sequence of NUL-terminated strings: MAGIC, the directory, the link of the next
 * archive, and then a path and a stamp for each file, in any order. With MAGIC_UNCHAINED there is
 * no link.
 *
 * Every release ignores text behind the numbers of a stamp. What an older format has no place for
 * therefore follows the stamp of the top directory: CLUSTER_TAG and the cluster's id, and with
 * MAGIC_UNCHAINED also LINK_TAG and the link. An older release drops both when it writes. So it
 * does LOSS_TAG and BEGAN_TAG there, and KEPT_TAG and SET_BACK_TAG behind any stamp. */
#include "backup/write/incremental_index.h"

#include "backup/path_sorter.h"
#include "tree/paths.h"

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

struct index index_new(struct scratch *scratch)
{
    return (struct index){.files.scratch = scratch,
                          .versions.scratch = scratch,
                          .next = {.number = 1, .follows = {FOLLOWS_NOTHING}, .follows_count = 1}};
}

void index_free(struct index *index)
{
    row_table_free(&index->files);
    row_table_free(&index->versions);
}

/* ---- merging ---- */

/* Merges two index entries for one path, either of which may be NULL; see index_merge(). */
static struct stamp merge_stamps(const struct stamp *mine, const struct stamp *theirs)
{
    if (mine == NULL || theirs == NULL)
        return theirs != NULL ? (struct stamp){.mode = theirs->mode, .is_kept = theirs->is_kept}
                              : (struct stamp){.mode = mine != NULL ? mine->mode : 0};
    if (theirs->is_set_back)
        return *theirs;
    if (stamp_equal(mine, theirs))
        return *mine;
    return (struct stamp){.mode = stamp_same_kind(mine, theirs) ? mine->mode : 0,
                          .is_kept = theirs->is_kept};
}

static void next_known(struct row_cursor *at)
{
    while (row_cursor_next(at) && !at->row->is_known)
        continue;
}

static void merge_rows(struct row_table *rows, struct row_table *other)
{
    struct row_table old = *rows;
    struct row_cursor mine = {.rows = &old}, theirs = {.rows = other};
    *rows = (struct row_table){.scratch = old.scratch};
    next_known(&mine);
    next_known(&theirs);
    while (mine.row != NULL || theirs.row != NULL) {
        int order = mine.row == NULL     ? 1
                    : theirs.row == NULL ? -1
                                         : path_compare(mine.path, theirs.path);
        struct row row = {.known = merge_stamps(order <= 0 ? &mine.row->known : NULL,
                                                order >= 0 ? &theirs.row->known : NULL),
                          .is_known = true};
        row_table_append(rows, order <= 0 ? mine.path : theirs.path, &row);
        if (order <= 0) {
            row_cursor_discard_passed(&mine);
            next_known(&mine);
        }
        if (order >= 0)
            next_known(&theirs);
    }
    row_table_free(&old);
}

void index_merge(struct index *index, struct index *other)
{
    if (index->next.chain == 0)
        index->next.chain = other->next.chain;
    index->next.number = max_u64(index->next.number, other->next.number);
    for (size_t i = 0; i < other->next.follows_count; i++)
        chain_link_allow(&index->next, other->next.follows[i]);
    merge_rows(&index->files, &other->files);
    merge_rows(&index->versions, &other->versions);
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

/* Parses a file's index entry; false if malformed. The content version is optional: releases before
 * 0.2.0 neither write nor read it. */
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

static bool decode_stamps(FILE *in, struct scratch *scratch, struct index *index)
{
    struct field path = {0}, line = {0};
    struct path_sorter stamps;
    bool is_valid = true;
    path_sorter_init(&stamps, scratch, PATHS_PARENTS_FIRST);
    for (int got; is_valid && (got = read_field(in, &path)) != 0;) {
        struct stamp stamp = {0};
        is_valid = got > 0 && read_field(in, &line) > 0 && parse_stamp(line.text, &stamp) &&
                   (path.text[0] != '\0' || parse_tags(line.text, index));
        if (is_valid && scratch != NULL)
            path_sorter_put(&stamps, slice_str(path.text), BYTES_OF(stamp));
    }
    while (is_valid && scratch != NULL && path_sorter_next(&stamps)) {
        struct row row = {.is_known = true};
        sorter_value_take(stamps.value, &row.known, sizeof row.known);
        row_table_append(stamps.path[0] == '/' ? &index->versions : &index->files, stamps.path,
                         &row);
    }
    path_sorter_clear(&stamps);
    free(path.text);
    free(line.text);
    return is_valid;
}

enum index_verdict index_decode(FILE *in, struct scratch *scratch, char **ret_directory,
                                struct index *ret)
{
    struct field path = {0}, line = {0};
    enum index_verdict verdict = INDEX_NOT_AN_INDEX;
    *ret = (struct index){.files.scratch = scratch, .versions.scratch = scratch};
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
    if (verdict == INDEX_VALID && !decode_stamps(in, scratch, ret))
        verdict = INDEX_CORRUPT;
    free(path.text);
    free(line.text);
    return verdict;
}

/* Writes the index's optional fields. `link` is the encoded index->next, or NULL to omit it. */
static void encode_tags(FILE *out, const struct index *index, const char *link)
{
    if (index->last_loss != 0)
        fprintf(out, LOSS_TAG "%" PRIx64, index->last_loss);
    if (index->began_s != 0)
        fprintf(out, BEGAN_TAG "%" PRId64, index->began_s);
    if (index->cluster[0] != '\0')
        fprintf(out, CLUSTER_TAG "%s", index->cluster);
    if (link != NULL)
        fprintf(out, LINK_TAG "%s", link);
}

static void encode_stamps(FILE *out, const struct index *index, struct row_table *rows,
                          const char *link)
{
    for (struct row_cursor at = {.rows = rows}; row_cursor_next(&at);) {
        const struct stamp *stamp = &at.row->known;
        if (!at.row->is_known)
            continue;
        fprintf(out,
                "%s%c%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRId64 " %" PRId64 " %" PRIo32
                " %" PRIu32 "%s%s",
                at.path, 0, stamp->inode, stamp->size, stamp->links, stamp->ctime_ns,
                stamp->mtime_ns, stamp->mode, stamp->content_version,
                stamp->is_kept ? KEPT_TAG : "", stamp->is_set_back ? SET_BACK_TAG : "");
        if (*at.path == '\0')
            encode_tags(out, index, link);
        fputc(0, out);
    }
}

void index_encode(FILE *out, enum index_format format, const char *directory, struct index *index)
{
    bool chained = format == INDEX_FORMAT_CHAINED;
    struct buf encoded = {0};
    chain_link_encode(&encoded, &index->next);
    buf_append(&encoded, "", 1);
    const char *link = (const char *)buf_slice(&encoded).data;
    fprintf(out, "%s%c%s%c", chained ? MAGIC : MAGIC_UNCHAINED, 0, directory, 0);
    if (chained)
        fprintf(out, "%s%c", link, 0);
    encode_stamps(out, index, &index->files, chained ? NULL : link);
    encode_stamps(out, index, &index->versions, NULL);
    buf_free(&encoded);
}
