/* key_value_body_store: the body store for the memory store and custom stores. Bodies, and the
 * notes that they are missing, are values in TOYSTORE_LISTING, below a prefix that is no
 * directory's hash. The core reads that space only by directory. A durable commit makes them
 * durable. */
#include <stdlib.h>

#include "base/map.h"
#include "io/disks/body_store_backend.h"
#include "io/disks/body_index_row_io.h"
#include "io/store/stores.h"

enum { PREFIX_SIZE = 16, ROW_BODY = 'b', ROW_MISSING = 'm' };

struct plain_bodies {
    struct bodies bodies;
    struct bodies_host host;
    struct map staged; /* ticket -> struct blob */
    uint64_t last_ticket, missing, corrupt;
};

static struct plain_bodies *plain_of(struct bodies *bodies)
{
    return container_of(bodies, struct plain_bodies, bodies);
}

static struct blob *row_key(uint8_t kind, struct slice key)
{
    struct blob *row = blob_new(PREFIX_SIZE + 1 + key.size);
    memset(row->data, 0xff, PREFIX_SIZE);
    row->data[PREFIX_SIZE] = kind;
    if (key.size > 0)
        memcpy(row->data + PREFIX_SIZE + 1, key.data, key.size);
    return row;
}

static int row_get(struct plain_bodies *plain, uint8_t kind, struct slice key, struct blob **ret)
{
    struct blob *row = row_key(kind, key);
    int status = index_read(plain->host.store, TOYSTORE_LISTING, blob_slice(row), ret);
    blob_unref(&row);
    return status;
}

static void row_set(struct batch *rows, uint8_t kind, struct slice key, struct blob *value)
{
    struct blob *row = row_key(kind, key);
    if (value != NULL)
        batch_put_blob(rows, TOYSTORE_LISTING, blob_slice(row), value);
    else
        batch_remove(rows, TOYSTORE_LISTING, blob_slice(row));
    blob_unref(&row);
}

/* Whether the row exists once `rows` are written. */
static bool row_exists(struct plain_bodies *plain, const struct batch *rows, uint8_t kind,
                       struct slice key)
{
    struct blob *row = row_key(kind, key);
    size_t i = rows->count;
    while (i > 0 && !slice_equal(blob_slice(rows->writes[i - 1].key), blob_slice(row)))
        i--;
    blob_unref(&row);
    return i > 0 ? !rows->writes[i - 1].remove : row_get(plain, kind, key, NULL) != -ENOENT;
}

static struct blob *ticket_take(struct plain_bodies *plain, uint64_t ticket)
{
    struct blob *body = map_remove(&plain->staged, slice_of(&ticket, sizeof ticket));
    assert(body != NULL);
    return body;
}

static int plain_write(struct bodies *bodies, const struct toystore_write *writes, size_t count,
                       const struct body_change *changes, size_t change_count)
{
    struct plain_bodies *plain = plain_of(bodies);
    struct batch rows = {0};
    uint64_t missing = plain->missing;
    for (const struct body_change *change = changes; change < changes + change_count; change++) {
        struct slice key = blob_slice(change->key);
        bool had = row_exists(plain, &rows, ROW_BODY, key);
        bool was_missing = row_exists(plain, &rows, ROW_MISSING, key);
        bool is_missing = change->kind == BODY_RENEW || (change->kind == BODY_WANT && !had);
        if (change->kind == BODY_ATTACH)
            row_set(&rows, ROW_BODY, key, ticket_take(plain, change->ticket));
        else if (had && change->kind != BODY_WANT)
            row_set(&rows, ROW_BODY, key, NULL);
        if (is_missing != was_missing)
            row_set(&rows, ROW_MISSING, key, is_missing ? blob_copy(slice_str("1")) : NULL);
        missing = missing + is_missing - (was_missing && missing > 0);
    }
    int status = index_write(plain->host.store, writes, count, &rows);
    batch_free(&rows);
    if (status == 0 && missing > plain->missing)
        plain->host.changed(plain->host.arg);
    if (status == 0)
        plain->missing = missing;
    return status;
}

static int load(struct plain_bodies *plain, struct slice key, struct blob **ret_body)
{
    int status = row_get(plain, ROW_BODY, key, ret_body);
    if (status == -ENOENT)
        return row_get(plain, ROW_MISSING, key, NULL) == -ENOENT ? -ENOENT : -ENODATA;
    if (status == -EUCLEAN) {
        struct body_change renew = {.kind = BODY_RENEW, .key = blob_copy(key)};
        plain->corrupt++;
        if (plain_write(&plain->bodies, NULL, 0, &renew, 1) == 0)
            plain->host.want_sync(plain->host.arg);
        blob_unref(&renew.key);
    }
    return status == 0 ? 0 : -ENODATA;
}

static int plain_measure(struct bodies *bodies, struct slice key, struct body_usage *ret,
                         struct blob **ret_group)
{
    (void)ret_group;
    struct blob *body = NULL;
    int status = load(plain_of(bodies), key, &body);
    *ret = (struct body_usage){.bytes = blob_slice(body).size, .pools = 1U << SPACE_METADATA};
    blob_unref(&body);
    return status == -ENOENT ? status : 0;
}

static int scan_missing(struct plain_bodies *plain, struct slice after, struct index_page *page)
{
    struct blob *first = row_key(ROW_MISSING, slice_of(NULL, 0));
    struct blob *end = row_key(ROW_MISSING + 1, slice_of(NULL, 0));
    int status = index_page_read(page, plain->host.store, TOYSTORE_LISTING, blob_slice(first),
                                 after, blob_slice(end));
    for (size_t i = 0; i < page->count; i++) {
        struct slice row = page->pairs[i].key;
        page->pairs[i].value = slice_of(row.data + first->size, row.size - first->size);
    }
    blob_unref(&first);
    blob_unref(&end);
    return status;
}

static void keep_range(struct core_event *event, const struct body_call *call)
{
    struct blob *whole = event->bytes;
    if (whole == NULL || call->size == 0)
        return;
    uint64_t offset = min_u64(call->offset, whole->size);
    event->bytes =
        blob_copy(slice_of(whole->data + offset, min_u64(call->size, whole->size - offset)));
    blob_unref(&whole);
}

static void plain_request(struct bodies *bodies, const struct action *action)
{
    struct plain_bodies *plain = plain_of(bodies);
    const struct body_call *call = &action->body_call;
    struct core_event event = {.type = EVENT_BODY, .resume = action->resume};
    struct index_page page = {.limit = action->limit};
    switch (call->kind) {
    case BODY_STAGE:
        event.ticket = ++plain->last_ticket;
        map_put(&plain->staged, slice_of(&event.ticket, sizeof event.ticket),
                blob_copy(call->bytes));
        break;
    case BODY_UNSTAGE:
        event.bytes = ticket_take(plain, call->ticket);
        break;
    case BODY_LOAD:
    case BODY_CHECK:
        event.status =
            load(plain, blob_slice(action->key), call->kind == BODY_LOAD ? &event.bytes : NULL);
        keep_range(&event, call);
        break;
    case BODY_LIST_MISSING:
        event.status = scan_missing(plain, blob_slice(action->key), &page);
        index_page_to_event(&page, &event);
        break;
    case BODY_FLUSH: /* a durable commit syncs the values */
    case BODY_SCRUB: /* the store keeps its values intact, or says so when they are read */
        break;
    case BODY_DRAIN:
    case BODY_MEASURE: /* see plain_measure() */
        event.status = -ENOENT;
        break;
    }
    if (event.resume.fn != NULL)
        plain->host.answer(plain->host.arg, &event);
    blob_unref(&event.bytes);
    index_page_free(&page);
}

static bool plain_knows(struct bodies *bodies, struct slice key)
{
    return load(plain_of(bodies), key, NULL) != -ENOENT;
}

static void plain_report(struct bodies *bodies, struct body_report *ret)
{
    ret->missing = plain_of(bodies)->missing;
    ret->corrupt = plain_of(bodies)->corrupt;
}

static void plain_free(struct bodies *bodies)
{
    struct plain_bodies *plain = plain_of(bodies);
    MAP_VALUES (struct blob, body, &plain->staged)
        blob_unref(&body);
    map_free(&plain->staged);
    free(plain);
}

static int count_row(void *arg, struct slice key, struct slice value)
{
    (void)key, (void)value;
    ++*(uint64_t *)arg;
    return 0;
}

struct bodies *plain_bodies_new(const struct bodies_host *host)
{
    static const struct bodies_ops ops = {plain_request, plain_write,  plain_knows,
                                          plain_measure, plain_report, plain_free};
    struct plain_bodies *plain = base_alloc(sizeof *plain);
    struct blob *prefix = row_key(ROW_MISSING, slice_of(NULL, 0));
    *plain = (struct plain_bodies){.bodies = {&ops}, .host = *host};
    if (index_walk(host->store, TOYSTORE_LISTING, blob_slice(prefix), count_row, &plain->missing) <
        0)
        plain->missing++; /* the count is unknown, so it must not be 0 */
    blob_unref(&prefix);
    return &plain->bodies;
}
