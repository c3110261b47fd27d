/* blocks: the contents of large files and their oracle. Also creates the files, and reads them at
 * the end. A block repeats its value in each word, multiplied by the word's position plus one. */
#include "sim/blocking.h"
#include "sim/large/large.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

enum { BLOCK_WORDS = LARGE_BLOCK_SIZE / sizeof(uint32_t) };

static struct cell *cells_of(const struct sim *sim, struct block_range range)
{
    assert(range.file < LARGE_FILES && range.first + range.count <= FILE_BLOCKS);
    return &large_of(sim)->cells[range.file][range.first];
}

static void block_fill(uint32_t words[BLOCK_WORDS], uint32_t value)
{
    for (uint32_t i = 0; i < BLOCK_WORDS; i++)
        words[i] = value * (i + 1);
}

struct slice blocks_write(struct sim *sim, struct block_range range)
{
    static uint32_t words[REGION_BLOCKS][BLOCK_WORDS];
    struct large *large = large_of(sim);
    large->tick++;
    for (unsigned i = 0; i < range.count; i++) {
        cell_begin(&cells_of(sim, range)[i], ++large->values, large->tick);
        block_fill(words[i], large->values);
    }
    return slice_of(words, (size_t)range.count * LARGE_BLOCK_SIZE);
}

void blocks_punch(struct sim *sim, struct block_range range)
{
    uint32_t tick = ++large_of(sim)->tick;
    for (unsigned i = 0; i < range.count; i++)
        cell_begin(&cells_of(sim, range)[i], 0, tick);
}

static bool began_at(const struct cell *cell, uint32_t value, uint32_t tick)
{
    for (size_t i = cell->count; i-- > 0 && cell->writes[i].began == tick;)
        if (cell->writes[i].value == value)
            return true;
    return false;
}

/* Writes with the same tick do not override each other, so any one of them may remain. */
void blocks_clone(struct sim *sim, struct block_range from, struct block_range to,
                  uint32_t opened_at)
{
    uint32_t tick = ++large_of(sim)->tick;
    for (unsigned i = 0; i < to.count; i++) {
        const struct cell *source = &cells_of(sim, from)[i];
        struct cell *target = &cells_of(sim, to)[i];
        if (cell_allows(source, 0, opened_at))
            cell_begin(target, 0, tick);
        for (size_t j = 0; j < source->count; j++)
            if (cell_shows(source, &source->writes[j], opened_at) &&
                !began_at(target, source->writes[j].value, tick))
                cell_begin(target, source->writes[j].value, tick);
    }
}

void blocks_settle(struct sim *sim, struct block_range range, uint32_t from, bool are_confirmed)
{
    uint32_t tick = ++large_of(sim)->tick;
    for (unsigned i = 0; i < range.count; i++) {
        struct cell *cell = &cells_of(sim, range)[i];
        for (size_t j = cell->count; j-- > 0 && cell->writes[j].began >= from;) {
            cell->writes[j].ended = cell->writes[j].began;
            cell->writes[j].confirmed = are_confirmed ? tick : CELL_NEVER;
        }
    }
}

void blocks_check(struct sim *sim, unsigned file, struct slice bytes, uint32_t opened_at)
{
    const char *name = large_file_name(file);
    if (bytes.size != LARGE_FILE_SIZE)
        sim_fail(sim, "%s has %zu bytes instead of %u", name, bytes.size, LARGE_FILE_SIZE);
    for (size_t i = 0; i < FILE_BLOCKS; i++) {
        uint32_t value, expected[BLOCK_WORDS];
        memcpy(&value, bytes.data + i * LARGE_BLOCK_SIZE, sizeof value);
        block_fill(expected, value);
        if (memcmp(expected, bytes.data + i * LARGE_BLOCK_SIZE, LARGE_BLOCK_SIZE) != 0)
            sim_fail(sim, "block %zu of %s has bytes that nobody has written", i, name);
        if (!cell_allows(&large_of(sim)->cells[file][i], value, opened_at))
            sim_fail(sim, "block %zu of %s has value %u, which was replaced or never put there", i,
                     name, value);
    }
}

/* ---- the start and the end ---- */

static int create_file(struct sim *sim, struct mover_mount *mount, unsigned file)
{
    static const struct fs_caller user = {.uid = 1000, .gid = 1000, .pid = 7};
    fs_create(mount->fs, FS_ROOT, large_file_name(file), 0644, O_RDWR, user, blocking_done,
              blocking_begin(sim));
    const struct fs_answer *created = blocking_wait(sim);
    if (created->error < 0)
        return created->error;
    uint64_t handle = created->handle;
    fs_allocate(mount->fs, handle, 0, 0, LARGE_FILE_SIZE, user, blocking_done, blocking_begin(sim));
    int error = blocking_wait(sim)->error;
    if (error == 0) {
        fs_fsync(mount->fs, handle, blocking_done, blocking_begin(sim));
        error = blocking_wait(sim)->error;
    }
    fs_release(mount->fs, handle, blocking_done, blocking_begin(sim));
    int release_error = blocking_wait(sim)->error;
    return error < 0 ? error : release_error;
}

static void large_prepare(struct sim *sim)
{
    struct mover_mount *mount = movers_use_mount(sim, 0);
    for (unsigned file = 0; file < LARGE_FILES; file++) {
        int error = create_file(sim, mount, file);
        /* No fault has begun yet, but several delay spikes in a row can outlast the timeout. */
        if (error == -ETIMEDOUT && sim->plan.spike_chance != 0)
            error = create_file(sim, mount, file);
        if (error < 0)
            sim_fail(sim, "a healthy cluster creates no large file: %s", strerror(-error));
    }
    mount->users--;
}

static void large_start(struct sim *sim)
{
    for (unsigned i = 0; i < LARGE_EDITORS; i++) {
        large_of(sim)->editors[i].sim = sim;
        editor_rest(&large_of(sim)->editors[i]);
    }
}

static const char *large_busy(struct sim *sim)
{
    for (unsigned i = 0; i < LARGE_EDITORS; i++)
        if (large_of(sim)->editors[i].mount != NULL)
            return "a call on a large file does not end";
    return NULL;
}

static void large_verify(struct sim *sim, struct mover_mount *mount)
{
    for (unsigned file = 0; file < LARGE_FILES; file++) {
        struct buf bytes = {0};
        int error = blocking_read(mount, large_file_name(file), &bytes);
        if (error < 0)
            sim_fail(sim, "when all is quiet %s cannot be read: %s", large_file_name(file),
                     strerror(-error));
        blocks_check(sim, file, buf_slice(&bytes), ++large_of(sim)->tick);
        buf_free(&bytes);
    }
}

static void large_free(void *state)
{
    struct large *large = state;
    for (unsigned file = 0; file < LARGE_FILES; file++)
        for (unsigned i = 0; i < FILE_BLOCKS; i++)
            cell_free(&large->cells[file][i]);
    free(large);
}

void large_workload_new(struct sim *sim)
{
    static const struct mover_workload workload = {.prepare = large_prepare,
                                                   .start = large_start,
                                                   .busy = large_busy,
                                                   .verify = large_verify,
                                                   .free = large_free};
    struct movers *movers = sim->movers;
    movers->workload = &workload;
    movers->state = base_alloc(sizeof(struct large));
    movers->is_strict = sim->plan.strict;
    if (movers_between(sim, 0, 2) == 0) /* as in production */
        return;
    movers->thresholds.patches = (uint32_t)movers_between(sim, 1, 40);
    movers->thresholds.record_extents = (uint32_t)movers_between(sim, 1, 32);
    movers->thresholds.top_extents = (uint32_t)movers_between(sim, 4, 128);
    movers->thresholds.hidden_bytes = (uint32_t)movers_between(sim, 1, LARGE_FILE_SIZE / 2);
    movers->thresholds.page_rows = (uint32_t)movers_between(sim, 6, 64);
    movers->thresholds.page_cache_bytes = (uint32_t)movers_between(sim, 1, 64 << 10);
    movers->thresholds.searched_extents = (uint32_t)movers_between(sim, 64, FILE_BLOCKS);
    movers->thresholds.logged_changes = (uint32_t)movers_between(sim, 16, 512);
}
