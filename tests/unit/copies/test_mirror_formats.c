/* A mirror's messages and journal, when they are larger than the window of a reader. */
#include "tree_fixture.h"

#include "base/hash.h"
#include "client/overlay/mirror_journal.h"
#include "mirror/format/needed_files.h"
#include "mirror/format/tree_diff_plan.h"
#include "mirror/format/sender_receiver_messages.h"

enum { COUNT = 20000, LARGE_EVERY = 2999, LARGE_SIZE = 65000 };

/* Returns the value of the extended attribute of a new file. */
static struct slice value_of(uint32_t entry)
{
    static uint8_t bytes[LARGE_SIZE];
    size_t size = entry % LARGE_EVERY == 0 ? LARGE_SIZE : entry % 9;
    return slice_of(memset(bytes, (uint8_t)entry, size), size);
}

/* The odd entries of `tree` are new, and the even ones are those of `base`. */
static struct scratch_buf encode_plan(struct tree *base, struct tree *tree)
{
    struct scratch_buf bytes = {.scratch = space};
    struct plan_items items = plan_items_new(space);
    tree_of_numbers(base, 2, 2, COUNT);
    tree_of_numbers(tree, 1, 1, COUNT);
    for (uint32_t i = 0; i < tree->count; i++) {
        plan_items_set(
            &items, i,
            (struct plan_item){.origin = i % 2 == 0 ? i / 2 : TREE_NONE, .basis = TREE_NONE});
        if (i % 2 == 1)
            plan_items_set_xattrs(&items, i, &(struct vfs_xattr){"user.a", value_of(i)}, 1);
    }
    plan_encode(base, tree, &items, &bytes);
    plan_items_free(&items);
    return bytes;
}

static void a_long_plan_decodes_unless_it_is_cut(void **state)
{
    (void)state;
    struct tree base, tree;
    struct plan plan, cut;
    struct buf room = {0};
    struct scratch_buf encoded = encode_plan(&base, &tree);
    assert_true(plan_decode(&base, encoded, &plan));
    assert_int_equal(plan.tree.count, tree.count);
    for (uint32_t i = 1; i < tree.count; i += 2) {
        struct arena arena = {0};
        struct vfs_attributes attributes = plan_attributes(&plan, i, &arena);
        assert_int_equal(attributes.xattr_count, 1);
        assert_true(slice_equal(attributes.xattrs[0].value, value_of(i)));
        assert_int_equal(entry_map_get(&plan.successors, (i + 1) / 2), i + 1);
        arena_free(&arena);
    }
    struct slice bytes = scratch_buf_read(&plan.items.texts, 0, SIZE_MAX, &room);
    /* This hash marks a staging directory, which may be from an earlier release. */
    assert_int_equal(scratch_buf_hash(&plan.items.texts, 7), hash64_seeded(bytes, 7));
    struct scratch_buf shorter = {.scratch = space};
    scratch_buf_append(&shorter, slice_of(bytes.data, bytes.size - 1));
    assert_false(plan_decode(&base, shorter, &cut));
    buf_free(&room);
    plan_free(&cut);
    plan_free(&plan);
    tree_free(&base);
    tree_free(&tree);
}

static void long_needs_keep_their_offsets(void **state)
{
    (void)state;
    struct tree tree;
    struct needs needs = needs_new(space), again;
    struct scratch_buf bytes = {.scratch = space};
    tree_of_numbers(&tree, 1, 1, COUNT);
    for (uint32_t i = 1; i <= COUNT; i++) {
        tree_set_attributes(&tree, i, (struct tree_attributes){.mode = S_IFREG, .size = INT64_MAX});
        needs_add(&needs, i, (uint64_t)(i % 5) << 60);
    }
    needs_encode(&needs, &bytes);
    assert_true(needs_decode(&bytes, &tree, &again));
    assert_int_equal(entry_list_count(&again.entries), COUNT);
    for (uint32_t i = 1; i <= COUNT; i++) {
        assert_int_equal(entry_list_at(&again.entries, i - 1), i);
        assert_int_equal(needs_offset_at(&again, i - 1), (uint64_t)(i % 5) << 60);
    }
    needs_free(&needs);
    needs_free(&again);
    scratch_buf_free(&bytes);
    tree_free(&tree);
}

static void a_long_journal_ends_with_its_plan(void **state)
{
    (void)state;
    struct journal journal = {7, 1, 2, journal_new_staged(space)}, again;
    struct scratch_buf plan = {.scratch = space}, bytes = plan;
    struct buf room = {0};
    uint64_t plan_at;
    scratch_buf_append(&plan, slice_str("plan"));
    for (uint32_t i = 0; i < COUNT; i++)
        scratch_rows_add(
            &journal.staged,
            &(struct staged){i, {.sequence = ~(uint64_t)i}, {.sequence = UINT64_MAX}, UINT64_MAX});
    journal_encode(&journal, &plan, &bytes);
    assert_true(journal_decode(&bytes, &again, &plan_at));
    assert_int_equal(again.staged.count, COUNT);
    for (uint32_t i = 0; i < COUNT; i++)
        assert_int_equal(journal_staged_at(&again, i).file.sequence, ~(uint64_t)i);
    assert_true(slice_equal(scratch_buf_read(&bytes, plan_at, SIZE_MAX, &room), slice_str("plan")));
    scratch_rows_free(&journal.staged);
    scratch_rows_free(&again.staged);
    scratch_buf_free(&plan);
    scratch_buf_free(&bytes);
    buf_free(&room);
}

static void only_a_long_message_arrives_in_parts(void **state)
{
    (void)state;
    struct stream_decoder decoder = {0};
    struct message message;
    struct buf stream = {0};
    uint64_t position = 0;
    stream_encode(&stream, &position, &(struct message){MESSAGE_PLAN, .bytes = slice_str("ab")},
                  true);
    stream_encode(&stream, &position, &(struct message){MESSAGE_PING, .bytes = slice_str("")},
                  false);
    stream_encode(&stream, &position, &(struct message){MESSAGE_PLAN, .bytes = slice_str("c")},
                  false);
    stream_encode(&stream, &position, &(struct message){MESSAGE_KEYS, .bytes = slice_str("d")},
                  true);
    stream_encode(&stream, &position, &(struct message){MESSAGE_KEYS, .bytes = slice_str("e")},
                  false);
    struct slice input = buf_slice(&stream);
    assert_int_equal(stream_decode(&decoder, &input, &message), STREAM_PART);
    assert_true(slice_equal(message.bytes, slice_str("ab")));
    assert_int_equal(stream_decode(&decoder, &input, &message), STREAM_MESSAGE);
    assert_true(slice_equal(message.bytes, slice_str("c")));
    assert_int_equal(stream_decode(&decoder, &input, &message), STREAM_MESSAGE);
    assert_true(slice_equal(message.bytes, slice_str("de")));
    buf_free(&decoder.bytes);
    buf_free(&stream);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SPACE_TEST(a_long_plan_decodes_unless_it_is_cut),
        SPACE_TEST(long_needs_keep_their_offsets),
        SPACE_TEST(a_long_journal_ends_with_its_plan),
        cmocka_unit_test(only_a_long_message_arrives_in_parts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
