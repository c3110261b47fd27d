/* Replaces client/spill_file.c by a scratch space so small that a few rows exceed its cache. */
#ifndef TOYSTORE_TESTS_UNIT_BACKUP_SMALL_SPACE_H
#define TOYSTORE_TESTS_UNIT_BACKUP_SMALL_SPACE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "client/spill_file.h"
#include "io/temporary_file.h"

static struct temporary_file file;
static struct scratch space;

struct scratch *spill_space(void)
{
    return &space;
}

static int space_begin(void **state)
{
    (void)state;
    temporary_file_init(&file, ".");
    scratch_init(&space, SCRATCH_BUFFER_SIZE_MIN);
    space.file = &file.file;
    return 0;
}

/* Fails unless the test has freed all of the space. */
static int space_end(void **state)
{
    (void)state;
    assert_int_equal(space.free_extents.size, space.extent_count * sizeof(uint32_t));
    scratch_free(&space);
    temporary_file_close(&file);
    return 0;
}

#define SPACE_TEST(name) cmocka_unit_test_setup_teardown(name, space_begin, space_end)

#endif
