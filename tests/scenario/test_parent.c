/* The check of the parent after a create (protocol/directory-rename.md#removed-parents): what each
 * of its four callers does when another client changes the directory between the put of the entry
 * and the check.
 *
 * The creator puts /top/d/f. It is paused as soon as a replica has the entry, the test changes d,
 * and the creator continues. The table lists where f ends up. */
#include "mounted.h"

#include "rules/directory_delegation.h"
#include "rules/key.h"
#include "rules/rename_intent.h"
#include "vfs/vfs_file_install.h"

#include <stdio.h>

enum { WAY_US = 4500, SETTLE_MS = 30000, TEXT_SIZE = 400 };

enum { OTHER_FLAG = 1 << 8 }; /* FLAG_INSTALLED, which only the file layer knows */

enum creator {
    MOUNT,     /* fs/core/inodes/dir_recreate.c */
    RAW_PUT,   /* node/core/ask/raw_put.c */
    DELEGATED, /* node/core/delegate/directory_recreation.c */
    INSTALL,   /* fs/vfs/vfs_implicit_dirs.c */
    CREATORS
};

/* A directory's record, as a replica stores it. */
struct directory {
    char key[TEXT_SIZE], prefix[TEXT_SIZE];
    struct toystore_version version;
};

static struct {
    unsigned node; /* the creator's */
    struct mounted *mount, *other;
    struct vfs *vfs;
    struct vfs_file *file;
    char path[TEXT_SIZE]; /* of d */
    struct directory top, d;
    struct arena arena;
    bool answered, failed;
} run;

static void must(int error)
{
    assert_int_equal(error, 0);
}

/* ---- reading the store ---- */

static void key_below(char key[TEXT_SIZE], const struct directory *parent, struct slice name)
{
    assert_true(snprintf(key, TEXT_SIZE, "%s/%.*s", parent->prefix, (int)name.size, name.data) <
                TEXT_SIZE);
}

static bool stored_version(const char *key, struct toystore_version *ret)
{
    struct entry entry;
    struct record record;
    if (!cluster_stored(0, key, &entry, &record) || !record.has_register)
        return false;
    const struct version *version = &record.reg.version;
    *ret = (struct toystore_version){
        .op = op_to_public(version->op), .kind = version->kind, .attributes = version->attributes};
    ret->value = slice_to_public(arena_copy(&run.arena, version->value));
    return version->kind != TOYSTORE_TOMBSTONE;
}

/* Reads the directory at dir->key from a replica's store, which recalls no lease. */
static void directory_read(struct directory *dir)
{
    struct buf prefix = {0};
    assert_true(stored_version(dir->key, &dir->version));
    struct op_id file = op_from_public(dir->version.attributes.file);
    key_entries(&prefix, slice_str(dir->key), dir->version.attributes.flags, &file,
                slice_public(dir->version.value));
    snprintf(dir->prefix, TEXT_SIZE, "%.*s", (int)buf_slice(&prefix).size, buf_slice(&prefix).data);
    buf_free(&prefix);
}

static bool has_entry(const struct directory *dir)
{
    char key[TEXT_SIZE];
    struct toystore_version version;
    key_below(key, dir, slice_str("f"));
    return stored_version(key, &version);
}

/* ---- what the other client does to d ---- */

static void store(const char *key, struct toystore_version version)
{
    struct toystore_request put = put_of_version(slice_str(key), &version, NULL);
    put.condition = TOYSTORE_ALWAYS;
    assert_int_equal(cluster_call(0, &put)->status, TOYSTORE_OK);
}

static void keep(void)
{
}

static void seal(void)
{
    run.d.version.attributes.flags |= TOYSTORE_FLAG_CLOSING;
    store(run.d.key, run.d.version);
}

static void seal_with_prefix(void)
{
    struct buf value = {0};
    dir_place_encode(&value, &(struct dir_place){.prefix = slice_str(run.d.prefix)});
    run.d.version.attributes.flags = TOYSTORE_FLAG_PREFIX;
    run.d.version.value = slice_to_public(arena_copy(&run.arena, buf_slice(&value)));
    buf_free(&value);
    seal();
}

static void seal_with_other_flag(void)
{
    run.d.version.attributes.flags |= OTHER_FLAG;
    seal();
}

static void remove_d(void)
{
    store(run.d.key, (struct toystore_version){.kind = TOYSTORE_TOMBSTONE});
}

static void replace(void)
{
    remove_d();
    store(run.d.key, (struct toystore_version){.kind = TOYSTORE_DIRECTORY,
                                               .attributes = {.mode = S_IFDIR | 0777}});
}

static void rename_to_e(void)
{
    must(mounted_rename(run.other, run.path, "/top/e"));
}

/* Takes the first step of a rename, as a mount that is then killed. */
static void begin_rename(void)
{
    struct buf here = {0}, comes = {0}, value = {0};
    char target[TEXT_SIZE];
    key_below(target, &run.top, slice_str("e"));
    standing_encode(&here, &(struct standing){.kind = TOYSTORE_DIRECTORY,
                                              .attributes = run.d.version.attributes});
    standing_encode(&comes, &(struct standing){.kind = TOYSTORE_TOMBSTONE});
    moving_encode(&value, &(struct moving){.state = MOVING_BEGUN,
                                           .move = core_op_new(cluster_core(0)),
                                           .other = slice_str(target),
                                           .here = buf_slice(&here),
                                           .comes = buf_slice(&comes)});
    store(run.d.key,
          (struct toystore_version){.kind = TOYSTORE_DIRECTORY,
                                    .attributes = {.mode = S_IFDIR, .flags = TOYSTORE_FLAG_MOVING},
                                    .value = slice_to_public(buf_slice(&value))});
    buf_free(&here);
    buf_free(&comes);
    buf_free(&value);
}

static void lose_reads(bool lost)
{
    cluster_lose(METHOD_GET, lost);
    cluster_lose(METHOD_LEASE, lost);
}

static void remove_and_lose_reads(void)
{
    remove_d();
    lose_reads(true);
}

/* ---- the table ---- */

static const struct situation {
    const char *name;
    void (*change)(void);
    const char *outcomes[CREATORS];
} situations[] = {
    {"present", keep, {"d", "d", "d", "d"}},
    {"renamed", rename_to_e, {"e", "e", "e", "e"}},
    {"sealed", seal, {"d", "d", "d", "d"}},
    {"sealed, with a prefix", seal_with_prefix, {"d", "d", "d", "d"}},
    {"sealed, with another flag",
     seal_with_other_flag,
     {"d flagged", "d flagged", "d flagged", "d flagged"}},
    /* A write beats a concurrent delete. A late batch may be hours late, so its directory returns
     * as a conflict that the user sees. An object must have exactly its key, so an installation
     * withdraws its entry and starts again. */
    {"removed", remove_d, {"d", "d", "d.conflict", "new d"}},
    /* The same, but the name is taken. */
    {"replaced", replace, {"d.restored", "d.restored", "d.conflict", "new d"}},
    /* Only the file layer can undo an abandoned rename. The core leaves the directory inside the
     * intent record, for the next mount that reads the name. After a batch, that is the creator,
     * which updates the directory's times. */
    {"being renamed", begin_rename, {"d", "d moving", "d", "d"}},
    /* A mount and a raw put accept writes while the parent's replicas are away, and repeat their
     * check. A batch waits for the replicas. An installation must not succeed unconfirmed. */
    {"removed, and unreadable", remove_and_lose_reads, {"d", "d", "d.conflict", "error"}},
};

/* ---- running one case ---- */

static void create_on_answer(void *arg, const struct fs_answer *answer)
{
    (void)arg;
    run.answered = true;
    run.failed = answer->error < 0;
}

static void create_on_result(void *arg, const struct toystore_result *result)
{
    create_on_answer(arg, &(struct fs_answer){.error = result->status == TOYSTORE_OK ? 0 : -EIO});
}

static void create_on_installed(void *arg, const struct vfs_result *result)
{
    create_on_answer(arg, &(struct fs_answer){.error = result->error});
}

static void create_begin(enum creator creator)
{
    char path[2 * TEXT_SIZE];
    snprintf(path, sizeof path, "%.*s/f", TEXT_SIZE, run.path + 1);
    if (creator == RAW_PUT) {
        struct toystore_request put = put_request_of(path, "value");
        put.change = TOYSTORE_SET_VALUE;
        put.simple = true;
        cluster_submit(run.node, &put, create_on_result, NULL);
    } else if (creator == INSTALL) {
        run.vfs = vfs_new(&(struct vfs_config){
            .face = *mounted_face(run.mount), .timeout_ms = 10000, .durable = true, .strict = 1});
        run.file = vfs_stage(run.vfs);
        vfs_install(run.file, (struct vfs_path){.text = path},
                    &(struct vfs_placement){.mark = "user.implicit"}, create_on_installed, NULL);
    } else {
        fs_mknod(mounted_fs(run.mount), mounted_node(run.mount, run.path), "f", S_IFIFO | 0644, 0,
                 (struct fs_caller){0}, create_on_answer, NULL);
    }
}

/* Starts a cluster and the create, and pauses the creator before the reply to its put arrives. */
static void start(enum creator creator, const char *name)
{
    memset(&run, 0, sizeof run);
    snprintf(run.path, TEXT_SIZE, "/top/%s", name);
    cluster_keeps_past(false);
    cluster_start(3);
    cluster_delay(WAY_US);
    run.node = cluster_join_client();
    mounted_delegate(creator == DELEGATED);
    run.mount = mounted_new(run.node);
    mounted_delegate(false);
    run.other = mounted_new(cluster_join_client());
    cluster_run_ms(5000);
    must(mounted_mkdir(run.mount, "/top"));
    must(mounted_mkdir(run.mount, run.path));
    cluster_run_ms(800);
    snprintf(run.top.key, TEXT_SIZE, "top");
    directory_read(&run.top);
    key_below(run.d.key, &run.top, slice_str(name));
    directory_read(&run.d);

    create_begin(creator);
    for (unsigned ms = 0; !has_entry(&run.d); ms++) {
        assert_true(ms < SETTLE_MS);
        cluster_run_ms(1);
    }
    assert_int_equal(run.answered, creator == DELEGATED);
    cluster_pause(run.node);
    if (creator == DELEGATED) /* a visitor ends the delegation, which makes the batch late */
        must(mounted_stat(run.other, run.path));
}

static void stop_on_freed(void *arg)
{
    *(bool *)arg = true;
}

static void stop(void)
{
    bool freed = run.vfs == NULL;
    vfs_close(run.file);
    if (run.vfs != NULL)
        vfs_free(run.vfs, stop_on_freed, &freed);
    cluster_run_until(&freed, SETTLE_MS);
    mounted_free(run.mount);
    mounted_free(run.other);
    cluster_stop();
    arena_free(&run.arena);
}

/* Appends the directory `name` of /top to `text` if it holds f, without the variable part of a
 * suffix. */
static void describe_directory(struct slice name, char text[TEXT_SIZE])
{
    struct directory dir;
    key_below(dir.key, &run.top, name);
    directory_read(&dir);
    uint32_t flags = dir.version.attributes.flags;
    bool is_moving = (flags & TOYSTORE_FLAG_MOVING) != 0;
    if (!has_entry(is_moving ? &run.d : &dir))
        return;
    bool is_new =
        !is_moving && !same_op(dir.version.attributes.file, run.d.version.attributes.file);
    const uint8_t *dash = memchr(name.data, '-', name.size);
    size_t used = strlen(text), size = dash ? (size_t)(dash - name.data) : name.size;
    snprintf(text + used, TEXT_SIZE - used, "%s%.*s%s%s%s", is_new ? "new " : "", (int)size,
             name.data, is_moving ? " moving" : "",
             (flags & TOYSTORE_FLAG_CLOSING) ? " sealed" : "",
             !is_new && (flags & OTHER_FLAG) ? " flagged" : "");
}

static void describe_outcome(char text[TEXT_SIZE])
{
    struct toystore_request list = {.type = TOYSTORE_LIST, .key = bytes_text(run.top.prefix)};
    const struct toystore_result *result = cluster_call(0, &list);
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(run.answered);
    snprintf(text, TEXT_SIZE, "%s", run.failed ? "error" : "");
    for (size_t i = 0; i < result->entry_count; i++)
        describe_directory(slice_public(result->entries[i].name), text);
    if (text[0] == '\0')
        snprintf(text, TEXT_SIZE, "unreachable");
}

static void each_creator_has_its_outcome(void **state)
{
    static const char *const creators[] = {"mount", "raw put", "delegated", "install"};
    unsigned wrong = 0;
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(situations); i++) {
        for (enum creator creator = 0; creator < CREATORS; creator++) {
            char outcome[TEXT_SIZE];
            start(creator, "d");
            situations[i].change();
            cluster_continue(run.node);
            cluster_run_ms(SETTLE_MS);
            lose_reads(false);
            cluster_run_ms(SETTLE_MS);
            describe_outcome(outcome);
            if (strcmp(outcome, situations[i].outcomes[creator]) != 0) {
                print_error("%s, %s: \"%s\" instead of \"%s\"\n", situations[i].name,
                            creators[creator], outcome, situations[i].outcomes[creator]);
                wrong++;
            }
            stop();
        }
    }
    assert_int_equal(wrong, 0);
}

static void a_long_name_is_shortened_for_its_suffix(void **state)
{
    static const enum creator creators[] = {MOUNT, RAW_PUT, DELEGATED};
    char name[TOYSTORE_COMPONENT_SIZE_MAX + 1] = "", outcome[TEXT_SIZE];
    (void)state;
    memset(name, 'd', TOYSTORE_COMPONENT_SIZE_MAX);
    for (size_t i = 0; i < ARRAY_COUNT(creators); i++) {
        start(creators[i], name);
        replace();
        cluster_continue(run.node);
        cluster_run_ms(SETTLE_MS);
        describe_outcome(outcome);
        assert_non_null(strstr(outcome, creators[i] == DELEGATED ? "d.conflict" : "d.restored"));
        stop();
    }
}

/* If the rename completes meanwhile, a put at the old name would give the directory two names. */
static void a_raw_put_does_not_recreate_a_directory_that_is_being_renamed(void **state)
{
    (void)state;
    start(RAW_PUT, "d");
    begin_rename();
    cluster_logged(run.node, "-> REVIVE");
    cluster_continue(run.node);
    cluster_run_ms(SETTLE_MS);
    assert_int_equal(cluster_logged(run.node, NULL), 0);
    stop();
}

/* The answer to the second try does not say that the first one has created the name. */
static void a_repeated_raw_put_recreates_its_directory(void **state)
{
    char outcome[TEXT_SIZE];
    (void)state;
    start(RAW_PUT, "d");
    for (unsigned node = 0; node < 3; node++)
        cluster_cut(run.node, node);
    cluster_run_ms(100);
    remove_d();
    cluster_heal();
    cluster_continue(run.node);
    cluster_run_ms(SETTLE_MS);
    describe_outcome(outcome);
    assert_string_equal(outcome, "d");
    stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_creator_has_its_outcome),
        cmocka_unit_test(a_repeated_raw_put_recreates_its_directory),
        cmocka_unit_test(a_long_name_is_shortened_for_its_suffix),
        cmocka_unit_test(a_raw_put_does_not_recreate_a_directory_that_is_being_renamed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
