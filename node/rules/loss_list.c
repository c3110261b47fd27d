/* A bounded list of data losses; see loss_list.h. The encoding is MessagePack:
 *
 *   [last number, [[id, number, time, count, cause, member, reason, paths], ...]] */
#include "rules/loss_list.h"

#include "base/hash.h"
#include "base/name_quoting.h"
#include "wire/cursor.h"
#include "wire/pack.h"

#include <stdio.h>

enum { LIST_FIELDS = 2, LOSS_FIELDS = 8 };

#define NUMBER_MAX (1ULL << 62) /* no sum of numbers or counts in a list overflows */
#define COUNT_MAX  (1ULL << 56)

static const struct {
    const char *word;
    enum { MOUNT, NODE, COMMAND, LIST } finder;
} causes[] = {
#define LOSS(constant, word, finder) {word, finder},
#include "rules/losses.def"
#undef LOSS
};

const char *loss_cause_word(enum loss_cause cause)
{
    return causes[cause].word;
}

bool loss_is_of_mount(enum loss_cause cause)
{
    return causes[cause].finder == MOUNT;
}

const char *loss_next_path(const struct loss *loss, const char *path)
{
    const char *first = (const char *)buf_slice(&loss->paths).data;
    size_t at = path != NULL ? (size_t)(path - first) + strlen(path) + 1 : 0;
    return at < loss->paths.size ? first + at : NULL;
}

/* ---- changing a list ---- */

static void remove_at(struct loss_list *list, size_t index)
{
    buf_free(&list->items[index].paths);
    list->count--;
    memmove(&list->items[index], &list->items[index + 1],
            (list->count - index) * sizeof *list->items);
}

void loss_list_clear(struct loss_list *list)
{
    while (list->count > 0)
        remove_at(list, list->count - 1);
    list->last_number = 0;
}

/* Makes the two oldest losses one. It has the later number, so that an acknowledgement of the
 * earlier one alone leaves it. Its id is new, so that no delivery of either can replace it. */
static void fold_oldest(struct loss_list *list)
{
    const struct loss *first = &list->items[0];
    struct loss *second = &list->items[1];
    const uint64_t ids[] = {first->id, second->id};
    buf_free(&second->paths);
    *second = (struct loss){.id = hash64(slice_of(ids, sizeof ids)),
                            .number = second->number,
                            .time_us = first->time_us,
                            .count = min_u64(first->count + second->count, COUNT_MAX),
                            .reason = "earlier losses; the logs of mounts and nodes name them"};
    snprintf(second->cause, sizeof second->cause, "%s", loss_cause_word(LOSS_EARLIER));
    remove_at(list, 0);
}

static void keep_bounds(struct loss_list *list)
{
    size_t bytes = 0;
    if (list->count > LOSSES_MAX)
        fold_oldest(list);
    for (size_t i = list->count; i-- > 0;) {
        if (bytes + list->items[i].paths.size > LOSS_LIST_PATH_BYTES_MAX)
            buf_free(&list->items[i].paths);
        bytes += list->items[i].paths.size;
    }
}

static struct loss *append(struct loss_list *list, const struct loss *from, struct slice paths)
{
    struct loss *loss = &list->items[list->count++];
    *loss = *from;
    loss->number = ++list->last_number;
    loss->paths = (struct buf){0};
    buf_append(&loss->paths, paths.data, paths.size);
    return loss;
}

static bool has_same_reason(const struct loss *a, const struct loss *b)
{
    return strcmp(a->cause, b->cause) == 0 && strcmp(a->reason, b->reason) == 0;
}

static bool lists_path(const struct loss *loss, struct slice path)
{
    for (const char *one = NULL; (one = loss_next_path(loss, one)) != NULL;)
        if (slice_equal(slice_str(one), path))
            return true;
    return false;
}

void loss_list_add(struct loss_list *list, const struct loss *like, struct slice path)
{
    struct loss *loss = NULL;
    for (size_t i = 0; i < list->count; i++)
        if (has_same_reason(&list->items[i], like) &&
            strcmp(list->items[i].member, like->member) == 0)
            loss = &list->items[i];
    if (loss == NULL) {
        loss = append(list, like, slice_of(NULL, 0));
        loss->count = 0;
    }
    /* A path that is lost again counts again, since its first loss may have been acknowledged. */
    loss->count++;
    if (path.size > 0 && loss->paths.size + path.size < LOSS_PATH_BYTES_MAX &&
        !lists_path(loss, path)) {
        buf_append(&loss->paths, path.data, path.size);
        buf_append(&loss->paths, "", 1);
    }
    keep_bounds(list);
}

static bool covers(const struct loss_list *list, const struct loss *loss)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i].id == loss->id && list->items[i].count >= loss->count)
            return true;
    return false;
}

/* Every replica of a lost chunk reports the same files. */
static bool is_equal_report(const struct loss *a, const struct loss *b)
{
    return has_same_reason(a, b) && a->count == b->count && a->paths.size > 0 &&
           slice_equal(buf_slice(&a->paths), buf_slice(&b->paths));
}

bool loss_list_merge(struct loss_list *list, const struct loss_list *from)
{
    uint64_t before = list->last_number;
    for (size_t i = 0; i < from->count; i++) {
        const struct loss *loss = &from->items[i];
        if (covers(list, loss))
            continue;
        for (size_t at = list->count; at-- > 0;)
            if (list->items[at].id == loss->id || is_equal_report(&list->items[at], loss))
                remove_at(list, at);
        append(list, loss, buf_slice(&loss->paths));
        keep_bounds(list);
    }
    return list->last_number != before;
}

void loss_list_subtract(struct loss_list *list, const struct loss_list *delivered)
{
    for (size_t at = list->count; at-- > 0;)
        if (covers(delivered, &list->items[at]))
            remove_at(list, at);
}

size_t loss_list_acknowledge(struct loss_list *list, uint64_t number)
{
    size_t before = list->count;
    while (list->count > 0 && list->items[0].number <= number)
        remove_at(list, 0);
    return before - list->count;
}

/* ---- bytes ---- */

void loss_list_encode(const struct loss_list *list, struct buf *out)
{
    pack_array(out, LIST_FIELDS);
    pack_u64(out, list->last_number);
    pack_array(out, (uint32_t)list->count);
    for (size_t i = 0; i < list->count; i++) {
        const struct loss *loss = &list->items[i];
        pack_array(out, LOSS_FIELDS);
        pack_u64(out, loss->id);
        pack_u64(out, loss->number);
        pack_u64(out, loss->time_us);
        pack_u64(out, loss->count);
        pack_bytes(out, slice_str(loss->cause));
        pack_bytes(out, slice_str(loss->member));
        pack_bytes(out, slice_str(loss->reason));
        pack_bytes(out, buf_slice(&loss->paths));
    }
}

static bool decode_text(struct cursor *cursor, char *ret, size_t size)
{
    struct slice text;
    if (!cursor_bytes(cursor, &text) || text.size >= size)
        return false;
    if (text.size > 0)
        memcpy(ret, text.data, text.size);
    ret[text.size] = '\0';
    return true;
}

static bool decode_loss(struct cursor *cursor, struct loss *loss)
{
    uint32_t fields;
    struct slice paths;
    *loss = (struct loss){0};
    if (!cursor_array(cursor, &fields) || fields < LOSS_FIELDS || !cursor_u64(cursor, &loss->id) ||
        !cursor_u64(cursor, &loss->number) || !cursor_u64(cursor, &loss->time_us) ||
        !cursor_u64(cursor, &loss->count) || loss->count > COUNT_MAX ||
        !decode_text(cursor, loss->cause, sizeof loss->cause) ||
        !decode_text(cursor, loss->member, sizeof loss->member) ||
        !decode_text(cursor, loss->reason, sizeof loss->reason) || !cursor_bytes(cursor, &paths) ||
        paths.size > LOSS_PATH_BYTES_MAX || (paths.size > 0 && paths.data[paths.size - 1] != '\0'))
        return false;
    for (; fields > LOSS_FIELDS; fields--)
        if (!cursor_skip(cursor, NULL))
            return false;
    buf_append(&loss->paths, paths.data, paths.size);
    return true;
}

static bool decode_list(struct slice bytes, struct loss_list *list)
{
    if (bytes.size == 0)
        return false;
    struct cursor cursor = cursor_of(bytes);
    uint32_t fields;
    uint32_t count;
    uint64_t number = 0;
    if (!cursor_array(&cursor, &fields) || fields < LIST_FIELDS ||
        !cursor_u64(&cursor, &list->last_number) || list->last_number > NUMBER_MAX ||
        !cursor_array(&cursor, &count) || count > LOSSES_MAX)
        return false;
    while (list->count < count) {
        if (!decode_loss(&cursor, &list->items[list->count]))
            return false;
        const struct loss *loss = &list->items[list->count++];
        if (loss->number <= number || loss->number > list->last_number)
            return false;
        number = loss->number;
    }
    return true;
}

bool loss_list_decode(struct slice bytes, struct loss_list *list)
{
    loss_list_clear(list);
    if (decode_list(bytes, list))
        return true;
    struct loss unknown = {
        .id = hash64(bytes),
        .reason = "a list of losses is corrupt; search the logs of mounts and nodes for "
                  "\"data lost\""};
    snprintf(unknown.cause, sizeof unknown.cause, "%s", loss_cause_word(LOSS_EARLIER));
    loss_list_clear(list);
    loss_list_add(list, &unknown, slice_of(NULL, 0));
    return false;
}

void loss_list_warn(const struct loss_list *list, const char *holder, struct warning_line *ret)
{
    const struct loss *newest = &list->items[list->count - 1];
    const char *path = loss_next_path(newest, NULL);
    bool has_more = list->count > 1 || newest->count > 1;
    warning_line_format(ret, "acknowledged data was lost: %s%s%s%s" REMEDY "%s%s",
                        path ? warning_path(path) : "", path ? ": " : "", newest->reason,
                        has_more ? " (and more)" : "", holder ? quote_name(holder) : "",
                        holder ? " has yet to record that in the cluster, which takes seconds with "
                                 "a quorum: start any nodes that are down"
                               : "list the files and acknowledge the loss with toystore losses");
}

void loss_list_describe(const struct loss_list *list, const char *holder, char ret[LOSS_TEXT_SIZE])
{
    struct warning_line line;
    loss_list_warn(list, holder, &line);
    memcpy(ret, line.text, strlen(line.text) + 1);
}
