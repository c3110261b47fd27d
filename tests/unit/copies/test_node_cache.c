/* The cache of directory nodes (client/scan/directory_node_cache.h), with nodes that only count
 * references.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "client/scan/directory_node_cache.h"

enum { DIRECTORIES = 5 * NODE_CACHE_SIZE };

struct vfs_node {
    unsigned references;
};

static struct vfs_node nodes[DIRECTORIES];
static struct node_cache cache;
static unsigned lookups;

struct vfs_node *vfs_node_ref(struct vfs_node *node)
{
    node->references++;
    return node;
}

void vfs_node_unref(struct vfs_node *node)
{
    if (node != NULL)
        assert_true(node->references-- > 0);
}

static uint32_t parent_of(void *arg, uint32_t entry)
{
    (void)arg;
    return entry / 2;
}

static struct vfs_node *look_up(void *arg, struct vfs_node *parent, uint32_t entry)
{
    assert_ptr_equal(parent, &nodes[parent_of(arg, entry)]);
    assert_true(parent->references > 0);
    lookups++;
    return vfs_node_ref(&nodes[entry]);
}

static void get(uint32_t entry)
{
    assert_ptr_equal(
        node_cache_get(&cache, (struct node_source){nodes, parent_of, look_up, NULL}, entry),
        &nodes[entry]);
}

static unsigned count_references(void)
{
    unsigned count = 0;
    for (size_t i = 1; i < DIRECTORIES; i++)
        count += nodes[i].references;
    return count;
}

static void only_missing_ancestors_are_looked_up(void **state)
{
    (void)state;
    lookups = 0;
    get(8);
    assert_int_equal(lookups, 4);
    get(9);
    get(8);
    get(TREE_TOP);
    assert_int_equal(lookups, 5);
    node_cache_clear(&cache);
}

static void the_last_results_outlive_their_slots(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < NODE_CACHE_RESULTS; i++)
        get(1000 + i * NODE_CACHE_SIZE);
    for (uint32_t i = 0; i < NODE_CACHE_RESULTS; i++)
        assert_true(nodes[1000 + i * NODE_CACHE_SIZE].references > 0);
    node_cache_clear(&cache);
}

static void the_cache_is_bounded(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < DIRECTORIES; i++)
        get(i);
    assert_in_range(count_references(), 1, NODE_CACHE_SIZE + NODE_CACHE_RESULTS);
    node_cache_clear(&cache);
    assert_int_equal(count_references(), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_missing_ancestors_are_looked_up),
        cmocka_unit_test(the_last_results_outlive_their_slots),
        cmocka_unit_test(the_cache_is_bounded),
    };
    nodes[TREE_TOP].references = 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
