/* Which removals of a mirror or an incremental backup a loss may explain. */
#include "client/losses/lost_or_deleted_paths.h"
#include "client/spill_file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* In place of that of spill_file.c. The removals fit its cache, so its file is never used. */
struct scratch *spill_space(void)
{
    static struct scratch_file file;
    static struct scratch space;
    if (space.file == NULL)
        scratch_init(&space, SCRATCH_BUFFER_SIZE);
    space.file = &file;
    return &space;
}

/* The store has these now. Directories end with a slash. */
static const char *const present[] = {"/", "docs/", "docs/e/", "docs/e/kept", "other/", "other/f"};

static enum path_state probe(void *arg, const char *path)
{
    (void)arg;
    for (size_t i = 0; i < ARRAY_COUNT(present); i++) {
        if (strcmp(present[i], path) == 0)
            return PATH_IS_FILE;
        if (strncmp(present[i], path, strlen(path)) == 0 &&
            strcmp(present[i] + strlen(path), "/") == 0)
            return PATH_IS_DIRECTORY;
    }
    return PATH_IS_MISSING_OR_UNREADABLE;
}

struct example {
    const char *lost;    /* in the store */
    const char *removed; /* below "docs", or NULL */
    enum { PLAIN, HARD_LINK, BUCKETS, WHOLE_COPY, TRUNCATED, IN_SNAPSHOT } detail;
    bool explains;
};

static const struct example examples[] = {
    {"docs/f", "f", PLAIN, true},
    {"docs/f", NULL, PLAIN, false},
    {"docs/f", "f", IN_SNAPSHOT, false},
    {"docs/e/kept", "f", PLAIN, false}, /* its name is not lost */
    {"docs/e/kept", "e", PLAIN, true},  /* that is another directory now */
    {"docs/e/f", "d/f", PLAIN, true},   /* the directory was renamed before the loss */
    {"docs/new", "old", PLAIN, true},   /* and so was the file */
    {"docs/e", "d/f", PLAIN, true},     /* a write has created the lost directory again */
    {"docs", "f", PLAIN, true},
    {"docs2", "f", PLAIN, false},
    {"other/g", "g", PLAIN, false},
    {"moved/g", "d/g", PLAIN, true}, /* its directory may be in docs now */
    {"moved/g", "d/h", PLAIN, false},
    {"other/g", "f", HARD_LINK, true},
    {"other/f", "f", HARD_LINK, false},
    {"other/f", "f", TRUNCATED, true},
    {"other/f", NULL, TRUNCATED, false},
    {"other/f", NULL, WHOLE_COPY, true},
    {".toystore/dirs/0123/g", "f", PLAIN, true},
    {".toystore/files/0123", "f", PLAIN, true},
    {".toystore/dirs/0123/g", NULL, PLAIN, false},
    {".toystore/dirs/0123/g", NULL, BUCKETS, true},
    {".toystore/config/quotas", "f", HARD_LINK, false},
    {"docs/?versions", "f", BUCKETS, false},
    {"docs/k?versionId=1", "f", BUCKETS, false}};

static void a_loss_explains_only_removals_that_it_may_have_caused(void **state)
{
    (void)state;
    for (const struct example *one = examples; one < examples + ARRAY_COUNT(examples); one++) {
        struct removals removals = {.directory = "docs",
                                    .has_buckets = one->detail == BUCKETS,
                                    .is_whole_copy = one->detail == WHOLE_COPY};
        struct loss loss = {.count = one->detail == TRUNCATED ? 2 : 1, .cause = "unreadable"};
        const char *path;
        if (one->detail == IN_SNAPSHOT)
            memcpy(loss.cause, "snapshot", sizeof "snapshot");
        buf_append(&loss.paths, one->lost, strlen(one->lost) + 1);
        if (one->removed != NULL)
            removals_add(&removals, one->removed, one->detail == HARD_LINK);
        if (loss_may_explain(&loss, &removals, probe, NULL, &path) != one->explains)
            fail_msg("example %td, the loss of %s", one - examples, one->lost);
        buf_free(&loss.paths);
        removals_free(&removals);
    }
}

static void an_outdated_loss_concerns_all_files_even_with_paths(void **state)
{
    struct loss loss = {.count = 1, .cause = "outdated"};
    struct removals removals = {.directory = "docs"};
    const char *path;
    (void)state;
    buf_append(&loss.paths, "other/f", sizeof "other/f");
    removals_add(&removals, "f", false);
    assert_true(loss_is_unnamed(&loss));
    assert_true(loss_may_explain(&loss, &removals, probe, NULL, &path));
    buf_free(&loss.paths);
    removals_free(&removals);
}

static void unreadable_removals_count_as_explained(void **state)
{
    struct loss loss = {.count = 1, .cause = "unreadable"};
    struct removals removals = {.directory = "docs"};
    const char *path;
    (void)state;
    buf_append(&loss.paths, "other/f", sizeof "other/f");
    removals_add(&removals, "f", false);
    assert_false(loss_may_explain(&loss, &removals, probe, NULL, &path));
    spill_space()->error = -EIO;
    assert_true(loss_may_explain(&loss, &removals, probe, NULL, &path));
    spill_space()->error = 0;
    buf_free(&loss.paths);
    removals_free(&removals);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_loss_explains_only_removals_that_it_may_have_caused),
        cmocka_unit_test(unreadable_removals_count_as_explained),
        cmocka_unit_test(an_outdated_loss_concerns_all_files_even_with_paths)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
