/* The hash table that spills (base/scratch_map.h), on a real temporary file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/prng.h"
#include "base/scratch_map.h"
#include "io/temporary_file.h"

#include <stdio.h>

enum { KEYS = 3000 };

static struct temporary_file file;
static struct scratch scratch;
static struct scratch_map map;

static void begin(const char *directory)
{
    temporary_file_init(&file, directory);
    scratch_init(&scratch, 4096);
    scratch.file = &file.file;
    map = (struct scratch_map){.scratch = &scratch};
}

static void end(void)
{
    scratch_map_free(&map);
    assert_int_equal(scratch.free_extents.size, scratch.extent_count * sizeof(uint32_t));
    scratch_free(&scratch);
    temporary_file_close(&file);
}

/* Keys and values have different sizes. */
static struct slice text_of(uint64_t number, char text[static 24])
{
    return slice_of(text, (size_t)snprintf(text, 24, "%llu", (unsigned long long)number));
}

static void each_key_has_its_last_value(void **state)
{
    static uint64_t model[KEYS]; /* 0: none */
    char key[24], value[24];
    struct prng prng;
    struct slice found;
    uint64_t count = 0;
    (void)state;
    begin(".");
    prng_seed(&prng, 1);
    for (unsigned step = 0; step < 4 * KEYS; step++) {
        uint64_t number = prng_below(&prng, KEYS);
        assert_int_equal(scratch_map_get(&map, text_of(number, key), &found), model[number] != 0);
        assert_true(model[number] == 0 || slice_equal(found, text_of(model[number], value)));
        count += model[number] == 0;
        model[number] = 1 + prng_below(&prng, 200);
        scratch_map_put(&map, text_of(number, key), text_of(model[number], value));
    }
    assert_int_equal(map.count, count);
    assert_int_equal(scratch.error, 0);
    assert_true(scratch.pages.count <= scratch.pages_max);
    end();
}

static void a_space_that_fails_has_an_error(void **state)
{
    char key[24];
    (void)state;
    begin("no-such-directory");
    for (uint64_t number = 0; number < KEYS; number++)
        scratch_map_put(&map, text_of(number, key), slice_str("value"));
    assert_int_equal(scratch.error, -ENOENT);
    assert_false(scratch_map_get(&map, text_of(0, key), NULL));
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_key_has_its_last_value),
        cmocka_unit_test(a_space_that_fails_has_an_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
