/* The attempts to store a chunk share its bytes for as long as the view stays the same. */
#include "../cluster.h"

#include "base/bulk_buffer.h"
#include "core/coord/put/chunk_replica_requests.h"
#include "rules/chunk.h"

enum { CHUNK_SIZE = 100000 };

/* Checks that the attempt's Transfer has the view of `call`, and the record of the payload. */
static void assert_transfers(const struct quorum_call *call, const struct store_payload *payload)
{
    struct transfer_request transfer;
    struct transfer_item item;
    struct arena arena = {0};
    assert_true(transfer_request_decode(blob_slice(call->params), &transfer));
    assert_int_equal(transfer.view.epoch, call->view.epoch);
    struct cursor cursor = cursor_of(transfer.records.items);
    assert_true(transfer_item_read(&cursor, &item));
    assert_true(item.record.data == payload->record.data &&
                item.record.size == payload->record.size);
    const struct record *record = chunk_decode(&arena, item.record);
    assert_true(record != NULL && record->reg.version.value.size == CHUNK_SIZE);
    arena_free(&arena);
}

static void a_chunk_is_copied_once_for_each_new_view(void **state)
{
    (void)state;
    cluster_start(1);
    struct blob *value = bulk_new(CHUNK_SIZE);
    struct quorum_call call = {.key = slice_str("chunk"), .view.epoch = 1};
    struct store_payload payload;
    memset(value->data, 'x', value->size);
    payload_init(cluster_core(0), &payload, &call,
                 &(struct toystore_request){.type = TOYSTORE_STORE}, (struct op_id){.sequence = 1},
                 &(struct encoded_value){.stored = blob_slice(value)});
    const uint32_t epochs[] = {1, 1, 100000, 100000, 2, 2}; /* of different encoded sizes */
    for (size_t i = 0; i < ARRAY_COUNT(epochs); i++) {
        struct blob *before = blob_ref(payload.packed);
        bool is_same_view = call.view.epoch == epochs[i];
        call.view.epoch = epochs[i];
        payload_begin(&payload, &call, NULL);
        assert_int_equal(call.params == before, is_same_view);
        assert_transfers(&call, &payload);
        blob_unref(&before);
    }
    blob_unref(&call.params);
    blob_unref(&value);
    payload_free(&payload);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_chunk_is_copied_once_for_each_new_view)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
