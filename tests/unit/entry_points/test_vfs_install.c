/* Installation of files over the double of the store: its cost, a failure or power cut at each
 * request, seeded races with pruning, and edits of one file by several clients. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "../store_double.h"

#include "fs/core/store/keys.h"
#include "vfs/vfs_file_install.h"
#include "wire/hard_link_list.h"

#include <stdio.h>

#define MARK "user.test.implicit"
#define OPEN "user.test.open"

enum { LARGE = 600000, SMALL = 4096, CLIENTS = 3, STEPS_MAX = 200000 };

static uint8_t contents[2][LARGE], buffer[LARGE + 1];

/* One client, with the result of its latest call. */
struct client {
    struct vfs *vfs;
    struct vfs_file *file;
    const char *path;
    bool busy;
    struct vfs_result result; /* its pointers are not valid, except `file` */
};
static struct client clients[CLIENTS];
static struct client *const one = &clients[0], *const two = &clients[1], *const three = &clients[2];

static void keep(void *arg, const struct vfs_result *result)
{
    struct client *client = arg;
    assert_true(client->busy);
    client->busy = false;
    client->result = *result;
}

static struct client *starts(struct client *client)
{
    assert_false(client->busy);
    client->busy = true;
    return client;
}

static int ended(struct client *client)
{
    for (unsigned i = 0; i < STEPS_MAX && client->busy; i++)
        pass_ms(1);
    assert_false(client->busy);
    return client->result.error;
}

static struct vfs_path path(const char *text)
{
    return (struct vfs_path){.text = text};
}

static void clients_begin(void)
{
    for (size_t i = 0; i < CLIENTS; i++)
        clients[i] = (struct client){.vfs = vfs_new(&(struct vfs_config){
                                         .face = double_face, .durable = true, .strict = 1})};
}

static void on_freed(void *arg)
{
    ((struct client *)arg)->busy = false;
}

static void clients_end(void)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        vfs_free(clients[i].vfs, on_freed, starts(&clients[i]));
        ended(&clients[i]);
    }
}

static int begin(void **state)
{
    (void)state;
    store_open();
    store.protocol = 4;
    for (size_t i = 0; i < LARGE; i++) {
        contents[0][i] = (uint8_t)(i * 7 + i / 251);
        contents[1][i] = (uint8_t)(i * 13 + i / 241 + 1);
    }
    clients_begin();
    return 0;
}

static int end(void **state)
{
    (void)state;
    clients_end();
    store_close();
    return 0;
}

static int write_at(struct client *client, uint64_t offset, struct slice data)
{
    vfs_write(client->file, offset, data, keep, starts(client));
    return ended(client);
}

static void start_install(struct client *client, const char *text, struct vfs_placement placement)
{
    placement.mark = MARK;
    vfs_install(client->file, path(text), &placement, keep, starts(client));
}

static int end_install(struct client *client)
{
    int error = ended(client);
    vfs_close(client->file);
    client->file = NULL;
    return error;
}

static void stage(struct client *client, struct slice data)
{
    client->file = vfs_stage(client->vfs);
    write_at(client, 0, data); /* the installation reports a failure */
}

static int install(struct client *client, const char *text, struct slice data)
{
    stage(client, data);
    start_install(client, text, (struct vfs_placement){0});
    return end_install(client);
}

/* Returns the size of the file, whose contents are then in `buffer`, or an error. */
static int read_file(const char *text)
{
    vfs_open(three->vfs, path(text), keep, starts(three));
    if (ended(three) < 0)
        return three->result.error;
    struct vfs_file *file = three->result.file;
    vfs_read(file, 0, buffer, sizeof buffer, keep, starts(three));
    int error = ended(three);
    vfs_close(file);
    return error < 0 ? error : (int)three->result.size;
}

static bool holds(const char *text, struct slice data)
{
    return read_file(text) == (int)data.size && memcmp(buffer, data.data, data.size) == 0;
}

static size_t keys_with(const char *text)
{
    size_t count = 0;
    MAP_EACH(entry, &store.versions)
    {
        struct slice key = map_key(entry);
        count += double_visible(entry->value) && memmem(key.data, key.size, text, strlen(text));
    }
    return count;
}

static void a_small_file_is_one_put(void **state)
{
    (void)state;
    assert_int_equal(install(one, "d/first", slice_of(contents[0], SMALL)), 0);
    for (int round = 0; round < 2; round++) { /* a new name, then a replacement */
        size_t puts = store.puts, syncs = store.syncs;
        assert_int_equal(install(one, "d/second", slice_of(contents[round], SMALL)), 0);
        assert_int_equal(store.puts - puts, 1);
        assert_int_equal(store.syncs - syncs, 0);
    }
    assert_true(holds("d/second", slice_of(contents[1], SMALL)));
}

/* Returns false if the installation made fewer than `request` requests. */
static bool fail_one_request(size_t old_size, size_t new_size, size_t request, bool done_anyway)
{
    struct slice old = slice_of(contents[0], old_size), new = slice_of(contents[1], new_size);
    struct prng prng;
    prng_seed(&prng, request);
    if (old_size > 0)
        assert_int_equal(install(one, "a/b/file", old), 0);
    store.fail_at = store.requests + request;
    store.fail_done = done_anyway;
    int error = install(two, "a/b/file", new);
    bool reached = store.requests >= store.fail_at;
    store.fail_at = 0;
    assert_true(reached || error == 0);
    double_power_loss(&prng);
    clients_end();
    clients_begin();
    if (error == 0 || !(old_size > 0 ? holds("a/b/file", old) : read_file("a/b/file") == -ENOENT))
        assert_true(holds("a/b/file", new));
    return reached;
}

static void a_failure_and_a_power_cut_leave_the_old_or_the_new_file(void **state)
{
    static const size_t sizes[] = {0, SMALL, LARGE};
    for (size_t i = 0; i < (size_t)3 * 2 * 2; i++) {
        bool reached = true;
        for (size_t request = 1; reached; request++) {
            reached = fail_one_request(sizes[i % 3], sizes[1 + i / 3 % 2], request, i / 6 == 1);
            end(state);
            begin(state);
        }
    }
}

static void prune_on_removed(void *arg, const struct vfs_result *result)
{
    struct client *client = arg;
    assert_int_equal(result->error, 0);
    vfs_prune(client->vfs, path(client->path), MARK, 0, keep, client);
}

static void start_delete(struct client *client, const char *text)
{
    client->path = text;
    vfs_remove(client->vfs, path(text), VFS_UNLINK, NULL, prune_on_removed, starts(client));
}

static void run_a_little(struct prng *prng)
{
    for (uint64_t steps = prng_below(prng, 16); steps > 0; steps--)
        if (!double_answer_one())
            pass_silent_ms(1);
}

/* Two exclusive installations race with the removal of the last entry of their directories. */
static void race_once(uint64_t seed)
{
    struct slice data[2] = {slice_of(contents[0], seed % 4 == 0 ? 40000 : SMALL),
                            slice_of(contents[1], SMALL)};
    assert_int_equal(install(three, "a/b/c/old", data[1]), 0);
    stage(one, data[0]);
    stage(two, data[1]);
    prng_seed(&store.prng, seed);
    store.shuffled = true;
    start_delete(three, "a/b/c/old");
    for (size_t i = 0; i < 2; i++) {
        run_a_little(&store.prng);
        start_install(&clients[i], "a/b/c/d/new", (struct vfs_placement){.exclusive = true});
    }
    int first = end_install(one), second = end_install(two);
    assert_int_equal(ended(three), 0);
    store.shuffled = false;
    assert_int_equal(first + second, -EEXIST);
    assert_true(holds("a/b/c/d/new", data[first == 0 ? 0 : 1]));
    start_delete(one, "a/b/c/d/new");
    assert_int_equal(ended(one), 0);
    assert_int_equal(read_file("a"), -ENOENT);
}

static void racing_with_pruning_loses_and_leaves_nothing(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 1500; seed++) {
        race_once(seed);
        if (seed % 50 != 0)
            continue;
        pass_ms(60000);
        assert_int_equal(keys_with(".restored") + keys_with("/new") + keys_with("/chunks/"), 0);
        end(state);
        begin(state);
    }
}

static bool is_put_of_new(const struct toystore_request *request)
{
    struct slice key = slice_from(request->key);
    return request->type != TOYSTORE_LIST && memmem(key.data, key.size, "/new", 4) != NULL;
}

/* The writer stalls, as if killed, between its put and the check of the directory. */
static void an_unacknowledged_entry_does_not_revive_its_directory(void **state)
{
    (void)state;
    struct slice data = slice_of(contents[0], SMALL);
    assert_int_equal(install(three, "a/old", data), 0);
    stage(one, data);
    store.holds = is_put_of_new;
    start_install(one, "a/new", (struct vfs_placement){0});
    pass_ms(10); /* the read of the name is held */
    start_delete(three, "a/old");
    assert_int_equal(ended(three), 0);
    assert_int_equal(install(two, "a/other", data), 0);
    let_one_go();
    pass_ms(60000); /* the put is held, and the remover lists the old directory again */
    assert_int_equal(keys_with("/new"), 1);
    assert_int_equal(keys_with(".restored"), 0);
    let_all_go();
    assert_int_equal(end_install(one), 0);
    assert_true(holds("a/new", data));
    assert_int_equal(keys_with("/new"), 1);
}

static void edit(struct client *client, const char *text)
{
    vfs_edit(client->vfs, path(text), keep, starts(client));
    assert_int_equal(ended(client), 0);
    client->file = client->result.file;
}

static int commit(struct client *client)
{
    vfs_edit_commit(client->file, OPEN, keep, starts(client));
    client->file = NULL;
    return ended(client);
}

static void edits_merge_until_the_file_is_gathered(void **state)
{
    (void)state;
    const uint64_t far = UINT64_C(8) << 30;
    const size_t half = LARGE / 2;
    struct vfs_xattr open = {OPEN, slice_str("1")};
    struct vfs_placement placement = {
        .attributes = {VFS_SET_XATTRS_BELOW, .xattrs = &open, 1, "user.test."}};
    stage(one, slice_of(NULL, 0));
    start_install(one, "upload", placement);
    assert_int_equal(end_install(one), 0);
    edit(one, "upload");
    edit(two, "upload");
    assert_int_equal(write_at(one, 2 * far, slice_of(contents[0] + half, half)), 0);
    assert_int_equal(write_at(two, far, slice_of(contents[0], half)), 0);
    assert_int_equal(commit(one), 0);
    assert_int_equal(commit(two), 0);

    edit(two, "upload"); /* this one comes too late */
    assert_int_equal(write_at(two, far, slice_of(contents[1], half)), 0);
    edit(one, "upload");
    size_t stores = store.stores;
    vfs_gather(one->file, (struct vfs_range[]){{far, half}, {2 * far, half}}, 2);
    placement.attributes.xattr_count = 0;
    start_install(one, "d/object", placement);
    assert_int_equal(end_install(one), 0);
    assert_int_equal(store.stores, stores);
    assert_int_equal(commit(two), -ECANCELED);

    vfs_remove(one->vfs, path("upload"), VFS_UNLINK, NULL, keep, starts(one));
    assert_int_equal(ended(one), 0);
    pass_ms(60000);
    assert_true(holds("d/object", slice_of(contents[0], LARGE)));
    assert_int_equal(keys_with("/chunks/"), 4);
}

static bool puts_reference(const struct toystore_request *request)
{
    return request->type == TOYSTORE_PUT && request->kind == TOYSTORE_REFERENCE;
}

static int install_with_stall(const char *name, bool deletes_record)
{
    struct file_key key;
    stage(one, slice_of(contents[0], LARGE));
    store.holds = puts_reference;
    start_install(one, name, (struct vfs_placement){0});
    pass_ms(FILE_NAME_LATE_MS + 1000);
    const struct double_version *entry = map_get(&store.versions, slice_str(name));
    assert_non_null(entry);
    file_record_key(&key, &entry->attributes.file);
    if (deletes_record)
        double_set(&store.versions, file_key_slice(&key), NULL);
    let_all_go();
    return end_install(one);
}

/* During the stall, a repair may link the file into lost+found, where it may be deleted. */
static void a_late_name_needs_its_record(void **state)
{
    (void)state;
    assert_int_equal(install_with_stall("kept", false), 0);
    assert_true(holds("kept", slice_of(contents[0], LARGE)));
    assert_int_equal(install_with_stall("deleted", true), -ETIMEDOUT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_small_file_is_one_put, begin, end),
        cmocka_unit_test_setup_teardown(a_failure_and_a_power_cut_leave_the_old_or_the_new_file,
                                        begin, end),
        cmocka_unit_test_setup_teardown(racing_with_pruning_loses_and_leaves_nothing, begin, end),
        cmocka_unit_test_setup_teardown(an_unacknowledged_entry_does_not_revive_its_directory,
                                        begin, end),
        cmocka_unit_test_setup_teardown(edits_merge_until_the_file_is_gathered, begin, end),
        cmocka_unit_test_setup_teardown(a_late_name_needs_its_record, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
