/* Builds trees (tree/directory_tree_table.h) from text, in a scratch space whose cache holds only a
 * few entries. */
#ifndef TOYSTORE_TESTS_TREE_FIXTURE_H
#define TOYSTORE_TESTS_TREE_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "memory_scratch.h"
#include "tree/tree_builder.h"

#include <stdio.h>
#include <stdlib.h>

static struct memory_scratch memory;
static struct scratch *const space = &memory.space;

static inline int space_begin(void **state)
{
    (void)state;
    memory_scratch_init(&memory, 512);
    return 0;
}

/* Fails a test that has not freed all of its tables. */
static inline int space_end(void **state)
{
    (void)state;
    return memory_scratch_end(&memory) ? 0 : -1;
}

#define SPACE_TEST(test) cmocka_unit_test_setup_teardown(test, space_begin, space_end)

/* `kind` is 'd' for a directory, 'b' for a bucket, 'f' for an inline file, 'r' for a file with a
 * record, and 'p' for such a file in another part. */
static inline struct tree_entry entry_of(char kind, uint64_t file)
{
    return (struct tree_entry){
        .attr.mode = kind == 'd' || kind == 'b' ? S_IFDIR | 0755 : S_IFREG | 0644,
        .is_bucket = kind == 'b',
        .part = kind == 'p',
        .identity = {.file.sequence = file, .has_record = kind == 'r' || kind == 'p'}};
}

/* `text` has a word PATH=KINDFILEID for each entry, in the order of a walk: "a=d1 a/b=f2". */
static inline void tree_parse(struct tree *tree, const char *text)
{
    struct tree_builder builder;
    char *copy = base_string(slice_str(text)), *rest = copy;
    tree_init(tree, space);
    tree_builder_init(&builder, tree);
    while (rest != NULL && *rest != '\0') {
        char *name = strsep(&rest, "="), *what = strsep(&rest, " ");
        unsigned depth = 1;
        for (char *slash; (slash = strchr(name, '/')) != NULL; depth++)
            name = slash + 1;
        struct tree_entry entry = entry_of(what[0], strtoull(what + 1, NULL, 10));
        assert_true(tree_builder_add(&builder, depth, name, &entry));
    }
    tree_builder_finish(&builder);
    free(copy);
}

/* Makes a directory of `count` inline files, whose names are `first`, `first` + `step` and so on,
 * in six digits. Each has its number as its FILEID. */
static inline void tree_of_numbers(struct tree *tree, unsigned first, unsigned step, unsigned count)
{
    tree_init(tree, space);
    for (unsigned number = first; count-- > 0; number += step) {
        char name[16];
        struct tree_entry entry = entry_of('f', number);
        snprintf(name, sizeof name, "%06u", number);
        tree_add(tree, TREE_TOP, slice_str(name), &entry);
    }
}

#endif
