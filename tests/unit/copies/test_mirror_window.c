/* Which calls of a mirror's receiver overlap (mirror/concurrent_calls.h). */
#include "tree_fixture.h"

#include "mirror/receive/receiver_lock.h"
#include "mirror/concurrent_calls.h"

void scanned_tree_finish(struct scanned_tree *scanned, struct reply *reply, const struct tree *tree,
                         uint32_t entry)
{
    (void)scanned, (void)reply, (void)tree, (void)entry;
}

void receiver_lock_require(struct receiver_lock *lock)
{
    (void)lock;
}

int store_io_wait(struct store_io *io, struct reply *reply)
{
    (void)io;
    return reply->error;
}

static void a_name_change_waits_only_for_its_own_file(void **state)
{
    static const struct {
        const char *name;
        size_t finished;
    } steps[] = {{"a", 0}, {"b", 0}, {"c", 0}, {"b2", 2}, {"a2", 2}, {"b3", 4}};
    static struct run run;
    static struct scanned_tree scanned = {.owner = &run};
    static struct window window = {.scanned = &scanned};
    struct tree tree;
    (void)state;
    tree_parse(&tree, "a=r1 a2=r1 b=r2 b2=r2 b3=r2 c=r3");
    for (size_t i = 0; i < ARRAY_COUNT(steps); i++) {
        window_add_name_change(&window, &tree, tree_lookup(&tree, steps[i].name));
        assert_int_equal(window.finished, steps[i].finished);
    }
    tree_free(&tree);
}

int main(void)
{
    const struct CMUnitTest tests[] = {SPACE_TEST(a_name_change_waits_only_for_its_own_file)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
