/* loss_record: see loss_record.h. A change is a read and a conditional put, which are repeated
 * after a conflict. */
#include "client/losses/loss_record.h"

#include "client/settings/setting_update.h"
#include "embed/data_loss_spool.h"
#include "wire/types.h"

#include <stdlib.h>

#define KEY_ACKNOWLEDGED ".toystore/config/losses-acknowledged"

enum { TRIES_MAX = 50 };

struct record_call {
    struct remote *remote;
    const char *key;
    unsigned deadline_ms;
    struct loss_list *list;
    struct toystore_op version; /* version of the record that was read; zero if there is none */
    enum toystore_status status;
    const struct loss_list *added; /* the losses that edit_add() appends */
    uint64_t acknowledged_number;  /* the last loss that edit_acknowledge() acknowledges */
};

static void call_on_read(void *arg, const struct toystore_result *result)
{
    struct record_call *call = arg;
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    call->status = result->status == TOYSTORE_NOT_FOUND ? TOYSTORE_OK : result->status;
    call->version = exists ? result->versions[0].op : (struct toystore_op){0};
    loss_list_clear(call->list);
    if (exists)
        loss_list_decode(slice_public(result->versions[0].value), call->list);
}

static void call_run(struct record_call *call, struct toystore_request request)
{
    request.key = client_key(call->key);
    request.deadline_ms = call->deadline_ms;
    if (!remote_call(call->remote, &request, call_on_read, call))
        call->status = TOYSTORE_STOPPING;
}

/* Reads the record into call->list, and returns true on success. If its only copy is corrupt, the
 * version is still known. The record then reads as one loss, whose acknowledgement replaces it. */
static bool call_read(struct record_call *call)
{
    call_run(call, (struct toystore_request){.type = TOYSTORE_GET, .strict = 1});
    if (call->status == TOYSTORE_IO)
        call_run(call, (struct toystore_request){.type = TOYSTORE_STAT, .strict = 1});
    return call->status == TOYSTORE_OK;
}

static enum toystore_status read_list(struct remote *remote, const char *key, unsigned deadline_ms,
                                      struct loss_list *list)
{
    struct record_call call = {
        .remote = remote, .key = key, .deadline_ms = deadline_ms, .list = list};
    call_read(&call);
    return call.status;
}

/* Changes the record with `edit`, which leaves the result in call->status if it writes nothing. */
static enum toystore_status call_update(struct record_call *call, setting_edit_fn *edit)
{
    struct store_client client = {.remote = call->remote};
    struct setting_change change = {call->key, TRIES_MAX, call->deadline_ms, .edit = edit,
                                    .arg = call};
    if (setting_apply(&client, change, &call->status) == SETTING_DISCONNECTED)
        return TOYSTORE_STOPPING;
    return call->status == TOYSTORE_CONFLICT ? TOYSTORE_BUSY : call->status;
}

static bool edit_add(struct store_client *client, void *arg, struct toystore_op *ret_version,
                     struct buf *ret_value)
{
    struct record_call *call = arg;
    (void)client;
    if (!call_read(call))
        return false;
    loss_list_merge(call->list, call->added);
    loss_list_encode(call->list, ret_value);
    *ret_version = call->version;
    return true;
}

static enum toystore_status add_to_list(struct remote *remote, const char *key,
                                        unsigned deadline_ms, const struct loss_list *losses)
{
    struct record_call call = {.remote = remote,
                               .key = key,
                               .deadline_ms = deadline_ms,
                               .list = base_alloc(sizeof *call.list),
                               .added = losses};
    enum toystore_status status = call_update(&call, edit_add);
    loss_list_clear(call.list);
    free(call.list);
    return status;
}

enum toystore_status loss_record_read(struct remote *remote, unsigned deadline_ms,
                                      struct loss_list *list)
{
    return read_list(remote, KEY_LOSSES, deadline_ms, list);
}

enum toystore_status loss_record_read_acknowledged(struct remote *remote, unsigned deadline_ms,
                                                   struct loss_list *list)
{
    return read_list(remote, KEY_ACKNOWLEDGED, deadline_ms, list);
}

/* Adds the losses up to `number` to the list of acknowledged losses. This precedes their removal,
 * because mirrors and incremental backups must always find a loss in one of the two lists. */
static enum toystore_status copy_to_acknowledged(struct remote *remote, uint64_t number,
                                                 const struct loss_list *record)
{
    struct loss_list *first = base_copy(record, sizeof *record); /* it borrows the paths */
    while (first->count > 0 && first->items[first->count - 1].number > number)
        first->count--;
    enum toystore_status status =
        first->count > 0 ? add_to_list(remote, KEY_ACKNOWLEDGED, 0, first) : TOYSTORE_OK;
    free(first);
    return status;
}

static bool edit_acknowledge(struct store_client *client, void *arg,
                             struct toystore_op *ret_version, struct buf *ret_value)
{
    struct record_call *call = arg;
    uint64_t number = call->acknowledged_number;
    if (!call_read(call))
        return false;
    call->status = number > call->list->last_number
                       ? TOYSTORE_NOT_FOUND
                       : copy_to_acknowledged(client->remote, number, call->list);
    if (call->status != TOYSTORE_OK || loss_list_acknowledge(call->list, number) == 0)
        return false;
    loss_list_encode(call->list, ret_value);
    *ret_version = call->version;
    return true;
}

enum toystore_status loss_record_acknowledge(struct remote *remote, uint64_t number,
                                             struct loss_list *list)
{
    struct record_call call = {
        .remote = remote, .key = KEY_LOSSES, .list = list, .acknowledged_number = number};
    return call_update(&call, edit_acknowledge);
}

enum toystore_status loss_record_add(struct remote *remote, unsigned deadline_ms,
                                     const struct loss_list *losses)
{
    return add_to_list(remote, KEY_LOSSES, deadline_ms, losses);
}

struct delivery {
    struct remote *remote;
    unsigned deadline_ms;
    enum toystore_status status;
    struct loss_list spooled;
    struct loss_list *undelivered;
    size_t delivered_files;
};

static bool deliver_file(void *arg, struct slice bytes)
{
    struct delivery *delivery = arg;
    loss_list_decode(bytes, &delivery->spooled);
    if (delivery->status == TOYSTORE_OK) /* after one failure, the other files wait too */
        delivery->status =
            loss_record_add(delivery->remote, delivery->deadline_ms, &delivery->spooled);
    if (delivery->status != TOYSTORE_OK)
        loss_list_merge(delivery->undelivered, &delivery->spooled);
    delivery->delivered_files += delivery->status == TOYSTORE_OK;
    return delivery->status == TOYSTORE_OK;
}

bool loss_record_deliver(struct remote *remote, unsigned deadline_ms, const char *cluster,
                         struct loss_list *undelivered)
{
    struct delivery *delivery = base_alloc(sizeof *delivery);
    delivery->remote = remote;
    delivery->deadline_ms = deadline_ms;
    delivery->status = TOYSTORE_OK;
    delivery->undelivered = undelivered;
    loss_spool_take_all(cluster, deliver_file, delivery);
    loss_list_clear(&delivery->spooled);
    bool has_delivered = delivery->delivered_files > 0;
    free(delivery);
    return has_delivered;
}
