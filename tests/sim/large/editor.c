/* editor: opens the large files in a mount, runs a few rounds on one of them, and closes them. A
 * round is one kind of change, usually followed by an fsync, or a read of a whole file. The first
 * error ends the session, and leaves its unconfirmed writes in doubt. */
#include "sim/large/large.h"

#include <fcntl.h>
#include <linux/falloc.h>

static void editor_on_turn(struct sim *sim, struct sim_event *event);
static void editor_on_round(struct sim *sim, struct sim_event *event);

const char *large_file_name(unsigned file)
{
    static const char *const names[LARGE_FILES] = {"disk0", "disk1"};
    return names[file];
}

static unsigned index_of(const struct editor *editor)
{
    return (unsigned)(editor - large_of(editor->sim)->editors);
}

static struct fs_caller caller_of(const struct editor *editor)
{
    return (struct fs_caller){.uid = 1000, .gid = 1000, .pid = 10 + index_of(editor)};
}

static struct block_range region_of(const struct editor *editor)
{
    return (struct block_range){editor->file, index_of(editor) * REGION_BLOCKS, REGION_BLOCKS};
}

static uint64_t in_bytes(unsigned blocks)
{
    return (uint64_t)blocks * LARGE_BLOCK_SIZE;
}

/* Returns a range in the editor's region, of `least` to `most` blocks. */
static struct block_range draw_range(const struct editor *editor, unsigned least, unsigned most)
{
    struct block_range range = region_of(editor);
    range.count = (unsigned)movers_between(editor->sim, least, most);
    range.first += (unsigned)movers_between(editor->sim, 0, REGION_BLOCKS - range.count);
    return range;
}

static void schedule(const struct editor *editor, uint64_t most_us, sim_fire_fn *fire)
{
    struct sim *sim = editor->sim;
    sim_at(sim, sim->now_us + movers_between(sim, 1, most_us), fire)->a = index_of(editor);
}

void editor_rest(struct editor *editor)
{
    schedule(editor, 800 * MS, editor_on_turn);
}

/* ---- the end of a session ---- */

static void editor_release(void *arg, const struct fs_answer *previous)
{
    struct editor *editor = arg;
    (void)previous;
    if (editor->opened > 0) {
        fs_release(editor->mount->fs, editor->handles[--editor->opened], editor_release, editor);
        return;
    }
    if (editor->mount->dead) /* its put may still arrive, but never on top of a later one */
        blocks_settle(editor->sim, region_of(editor), editor->unconfirmed_from, false);
    editor->mount->users--;
    editor->mount = NULL;
    editor_rest(editor);
}

/* Ends the session and returns true if the answer is an error, or the mount has died. */
static bool editor_fails(struct editor *editor, const struct fs_answer *answer)
{
    struct sim *sim = editor->sim;
    if (answer->error == 0 && !editor->mount->dead)
        return false;
    trace_say(sim, &sim->nodes[editor->mount->node], "large: editor %u fails: %d", index_of(editor),
              answer->error);
    if (answer->error != -ESTALE) /* the version that it reads was replaced long ago */
        movers_check_failure(sim, large_file_name(editor->file), answer->error);
    editor_release(editor, answer);
    return true;
}

static void editor_confirm(struct editor *editor)
{
    struct sim *sim = editor->sim;
    trace_say(sim, &sim->nodes[editor->mount->node], "large: editor %u has published",
              index_of(editor));
    blocks_settle(sim, region_of(editor), editor->unconfirmed_from, true);
    editor->unconfirmed_from = ++large_of(sim)->tick;
}

static void editor_on_flushed(void *arg, const struct fs_answer *answer)
{
    if (editor_fails(arg, answer))
        return;
    editor_confirm(arg);
    editor_release(arg, answer);
}

/* ---- rounds ---- */

static void editor_on_synced(void *arg, const struct fs_answer *answer)
{
    if (editor_fails(arg, answer))
        return;
    editor_confirm(arg);
    schedule(arg, 300 * MS, editor_on_round);
}

static void editor_on_changed(void *arg, const struct fs_answer *answer)
{
    struct editor *editor = arg;
    if (editor_fails(editor, answer))
        return;
    if (movers_between(editor->sim, 0, 3) > 0)
        fs_fsync(editor->mount->fs, editor->handles[editor->file], editor_on_synced, editor);
    else
        schedule(editor, 300 * MS, editor_on_round);
}

static void editor_write(struct editor *editor, struct block_range range, fs_done_fn *done)
{
    fs_write(editor->mount->fs, editor->handles[editor->file], in_bytes(range.first),
             blocks_write(editor->sim, range), O_RDWR, caller_of(editor), done, editor);
}

static void scatter_next(void *arg, const struct fs_answer *previous)
{
    struct editor *editor = arg;
    if (!editor_fails(editor, previous))
        editor_write(editor, draw_range(editor, 1, 2),
                     --editor->writes_left > 0 ? scatter_next : editor_on_changed);
}

static void round_scatter(struct editor *editor)
{
    editor->writes_left = (unsigned)movers_between(editor->sim, 1, 400);
    scatter_next(editor, &(struct fs_answer){0});
}

/* Only a piece of more than 32 KiB is cloned by a link. */
static void round_run(struct editor *editor)
{
    editor_write(editor, draw_range(editor, 260, REGION_BLOCKS), editor_on_changed);
}

static void round_punch(struct editor *editor)
{
    struct block_range range = draw_range(editor, 1, REGION_BLOCKS / 4);
    blocks_punch(editor->sim, range);
    fs_allocate(editor->mount->fs, editor->handles[editor->file],
                FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, in_bytes(range.first),
                in_bytes(range.count), caller_of(editor), editor_on_changed, editor);
}

/* Returns the tick before which no read of the session can have begun. A sloppy read may be of any
 * age. */
static uint32_t freshness_of(const struct editor *editor)
{
    return editor->sim->plan.strict ? editor->opened_at : 0;
}

static void clone_next(void *arg, const struct fs_answer *previous)
{
    struct editor *editor = arg;
    struct fs *fs = editor->mount->fs;
    unsigned copied = (unsigned)(previous->size / LARGE_BLOCK_SIZE);
    if (previous->error < 0 || editor->mount->dead || copied == editor->range.count) {
        editor_on_changed(editor, previous);
        return;
    }
    editor->source += copied;
    editor->range.first += copied;
    editor->range.count -= copied;
    struct fs_position from = {fs, editor->handles[!editor->file], in_bytes(editor->source)};
    struct fs_position to = {fs, editor->handles[editor->file], in_bytes(editor->range.first)};
    trace_say(editor->sim, NULL, "large: a clone %s share chunks",
              fs_copy_may_share(from, to, in_bytes(editor->range.count)) ? "may" : "does not");
    fs_copy_range(from, to, in_bytes(editor->range.count), caller_of(editor), clone_next, editor);
}

/* The source is the editor's own region of the other file, which nobody changes meanwhile. */
static void round_clone(struct editor *editor)
{
    if (!editor->sim->plan.strict) { /* the oracle would have to allow every old value */
        round_run(editor);
        return;
    }
    editor->range = draw_range(editor, REGION_BLOCKS / 2, REGION_BLOCKS);
    struct block_range from = draw_range(editor, editor->range.count, editor->range.count);
    from.file = !editor->file;
    editor->source = from.first;
    blocks_clone(editor->sim, from, editor->range, editor->opened_at);
    clone_next(editor, &(struct fs_answer){0});
}

static void editor_on_read(void *arg, const struct fs_answer *answer)
{
    struct editor *editor = arg;
    struct buf bytes = {0};
    if (editor_fails(editor, answer))
        return;
    for (size_t i = 0; i < answer->iov_count; i++)
        buf_append(&bytes, answer->iov[i].iov_base, answer->iov[i].iov_len);
    blocks_check(editor->sim, editor->range.file, buf_slice(&bytes), freshness_of(editor));
    buf_free(&bytes);
    schedule(editor, 300 * MS, editor_on_round);
}

static void round_read(struct editor *editor)
{
    editor->range.file = (unsigned)movers_between(editor->sim, 0, LARGE_FILES - 1);
    fs_read(editor->mount->fs, editor->handles[editor->range.file], 0, LARGE_FILE_SIZE + 1,
            editor_on_read, editor);
}

static void editor_on_round(struct sim *sim, struct sim_event *event)
{
    static const struct {
        const char *name;
        void (*run)(struct editor *editor);
    } rounds[] = {{"scatters", round_scatter}, {"scatters", round_scatter},
                  {"scatters", round_scatter}, {"writes a run", round_run},
                  {"writes a run", round_run}, {"punches", round_punch},
                  {"clones", round_clone},     {"reads", round_read}};
    struct editor *editor = &large_of(sim)->editors[event->a];
    if (editor_fails(editor, &(struct fs_answer){0}))
        return;
    if (editor->rounds_left-- == 0 || sim->movers->stopped) {
        fs_flush(editor->mount->fs, editor->handles[editor->file], editor_on_flushed, editor);
        return;
    }
    uint64_t drawn = movers_between(sim, 0, ARRAY_COUNT(rounds) - 1);
    trace_say(sim, &sim->nodes[editor->mount->node], "large: editor %u of %s %s", index_of(editor),
              large_file_name(editor->file), rounds[drawn].name);
    rounds[drawn].run(editor);
}

/* ---- the start of a session ---- */

static void editor_look_up(struct editor *editor);

static void editor_on_opened(void *arg, const struct fs_answer *answer)
{
    struct editor *editor = arg;
    if (answer->error == 0)
        editor->handles[editor->opened++] = answer->handle;
    if (editor_fails(editor, answer))
        return;
    if (editor->opened < LARGE_FILES)
        editor_look_up(editor);
    else
        schedule(editor, MS, editor_on_round);
}

static void editor_on_found(void *arg, const struct fs_answer *answer)
{
    struct editor *editor = arg;
    if (!editor_fails(editor, answer))
        fs_open(editor->mount->fs, answer->node, editor->opened == editor->file ? O_RDWR : O_RDONLY,
                caller_of(editor), editor_on_opened, editor);
}

static void editor_look_up(struct editor *editor)
{
    fs_lookup(editor->mount->fs, FS_ROOT, large_file_name(editor->opened), caller_of(editor),
              editor_on_found, editor);
}

static void editor_on_turn(struct sim *sim, struct sim_event *event)
{
    struct large *large = large_of(sim);
    struct editor *editor = &large->editors[event->a];
    if (sim->movers->stopped)
        return;
    *editor = (struct editor){.sim = sim, .mount = movers_use_any_mount(sim)};
    if (editor->mount == NULL) {
        editor_rest(editor);
        return;
    }
    editor->opened_at = editor->unconfirmed_from = ++large->tick;
    editor->file = (unsigned)movers_between(sim, 0, LARGE_FILES - 1);
    editor->rounds_left = (unsigned)movers_between(sim, 1, 8);
    editor_look_up(editor);
}
