/* writers: programs keep files open and add lines to them, while other mounts rename these files,
 * let them change places and give them more names, and nodes, mounts and the network fail. When all
 * is quiet, each line whose fsync or close said 0 is in a file, wherever that stands now, or in a
 * sibling of one, and is there once. They work in the mounts of movers.c. */
#include "sim/movers.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

enum { WRITERS = 3, SHUFFLERS = 2, OWNERS = 3, WORKERS = WRITERS + SHUFFLERS + OWNERS, FILES = 4 };
enum { SIBLING_FILES_MAX = 40, SIBLING_NAME_SIZE = 80 };
enum { LINES_MAX = 2000, UNSYNCED_MAX = 8, NAME_SIZE = 8, LONG_LINE = 20000, READ_SIZE = 1 << 16 };

struct writer {
    struct mover_mount *mount; /* NULL: it rests */
    uint64_t handle, nodes[2];
    unsigned names[2], looked, left; /* left: lines that it still adds */
    unsigned unsynced[UNSYNCED_MAX], unsynced_count;
};

struct writers {
    struct prng prng;
    struct writer workers[WORKERS];
    bool synced[LINES_MAX];
    unsigned in_file[LINES_MAX], line_count; /* in_file: the last one that has it, from 1 */
    struct buf text;                         /* of the file that is being read */
    struct mover_mount *reader;
    uint64_t handle;
    char siblings[SIBLING_FILES_MAX][SIBLING_NAME_SIZE];
    unsigned sibling_count, read; /* read: files that were, siblings behind the others */
};

static const struct fs_caller user = {.uid = 1000, .gid = 1000, .pid = 2};

static uint64_t between(struct sim *sim, uint64_t low, uint64_t high)
{
    return low + prng_below(&sim->movers->writers->prng, high - low + 1);
}

static const char *name_of(unsigned file)
{
    static const char *const names[FILES] = {"log", "log.1", "log.2", "log.3"};
    return names[file];
}

void writers_new(struct sim *sim)
{
    sim->movers->writers = base_alloc(sizeof *sim->movers->writers);
    prng_seed(&sim->movers->writers->prng, ~sim->seed * 7);
}

void writers_free(struct writers *writers)
{
    if (writers)
        buf_free(&writers->text);
    free(writers);
}

/* ---- a worker's time ---- */

static void begin(struct sim *sim, struct sim_event *event);

static struct writer *worker_of(struct sim *sim, const struct sim_event *event)
{
    return &sim->movers->writers->workers[event->a];
}

static void later(struct sim *sim, const struct writer *writer, uint64_t us,
                  void (*step)(struct sim *sim, struct sim_event *event))
{
    sim_at(sim, sim->now_us + 1 + us, step)->a = (uint64_t)(writer - sim->movers->writers->workers);
}

static void rest(struct sim *sim, struct writer *writer)
{
    if (writer->mount)
        writer->mount->users--;
    writer->mount = NULL;
    later(sim, writer, between(sim, 0, 300) * MS, begin);
}

/* ---- who has a file open ---- */

static void add_line(struct sim *sim, struct sim_event *event);

static void think(struct writer *writer)
{
    struct sim *sim = writer->mount->sim;
    later(sim, writer, between(sim, 0, 4) == 0 ? between(sim, 1, 2000) * MS : 0, add_line);
}

static void note_synced(struct writer *writer, int error)
{
    struct sim *sim = writer->mount->sim;
    for (unsigned i = 0; i < writer->unsynced_count && error == 0 && !writer->mount->dead; i++)
        sim->movers->writers->synced[writer->unsynced[i]] = true;
    trace_say(sim, &sim->nodes[writer->mount->node],
              "writer of %s synced %u lines, the last is %u: %d", name_of(writer->names[0]),
              writer->unsynced_count,
              writer->unsynced_count ? writer->unsynced[writer->unsynced_count - 1] : 0, error);
    writer->unsynced_count = 0;
}

static void synced(void *arg, const struct fs_answer *answer)
{
    note_synced(arg, answer->error);
    think(arg);
}

static void released(void *arg, const struct fs_answer *answer)
{
    struct writer *writer = arg;
    (void)answer;
    rest(writer->mount->sim, writer);
}

static void closed(void *arg, const struct fs_answer *answer)
{
    struct writer *writer = arg;
    note_synced(writer, answer->error);
    fs_release(writer->mount->fs, writer->handle, released, writer);
}

static void written(void *arg, const struct fs_answer *answer)
{
    struct writer *writer = arg;
    struct sim *sim = writer->mount->sim;
    if (answer->error < 0)
        writer->unsynced_count--;
    if (writer->unsynced_count == UNSYNCED_MAX || between(sim, 0, 1) == 0)
        fs_fsync(writer->mount->fs, writer->handle, synced, writer);
    else
        think(writer);
}

/* Some lines are so long that the file outgrows its name's record. */
static void add_line(struct sim *sim, struct sim_event *event)
{
    struct writer *writer = worker_of(sim, event);
    struct writers *writers = sim->movers->writers;
    static char text[LONG_LINE + NAME_SIZE];
    if (writer->mount->dead) {
        fs_release(writer->mount->fs, writer->handle, released, writer);
        return;
    }
    if (writer->left == 0 || sim->movers->stopped || writers->line_count == LINES_MAX) {
        fs_flush(writer->mount->fs, writer->handle, closed, writer);
        return;
    }
    writer->left--;
    unsigned line = writers->line_count++;
    size_t size = between(sim, 0, 15) == 0 ? LONG_LINE : NAME_SIZE;
    memset(text, '.', size);
    text[snprintf(text, NAME_SIZE, "%u", line)] = ' ';
    text[size - 1] = '\n';
    writer->unsynced[writer->unsynced_count++] = line;
    fs_write(writer->mount->fs, writer->handle, 0, slice_of(text, size), O_WRONLY | O_APPEND, user,
             written, writer);
}

static void opened(void *arg, const struct fs_answer *answer)
{
    struct writer *writer = arg;
    writer->handle = answer->handle;
    if (answer->error < 0)
        rest(writer->mount->sim, writer);
    else
        think(writer);
}

/* ---- who moves them ---- */

static void moved(void *arg, const struct fs_answer *answer)
{
    struct writer *writer = arg;
    struct sim *sim = writer->mount->sim;
    trace_say(sim, &sim->nodes[writer->mount->node], "%s, %s: %d", name_of(writer->names[0]),
              name_of(writer->names[1]), answer->error);
    rest(sim, writer);
}

static void move(struct writer *writer)
{
    struct sim *sim = writer->mount->sim;
    struct fs *fs = writer->mount->fs;
    const char *from = name_of(writer->names[0]), *to = name_of(writer->names[1]);
    unsigned dice = (unsigned)between(sim, 0, 5);
    static const char *const words[] = {"link", "exchange", "rename"};
    trace_say(sim, &sim->nodes[writer->mount->node], "%s %s, %s", words[min_size(dice, 2)], from,
              to);
    if (dice == 0)
        fs_link(fs, writer->nodes[0], FS_ROOT, to, moved, writer);
    else
        fs_rename(fs, FS_ROOT, from, FS_ROOT, to,
                  dice == 1 ? FS_RENAME_EXCHANGE : FS_RENAME_NOREPLACE, moved, writer);
}

/* ---- attribute puts ----
 *
 * The logs soon get file records, so these workers have an inline file of their own, which they
 * replace and delete. Its content is the number of its owner. After a lookup, they set its group to
 * that number. Another content or group shows that a change has mixed two files. */

static const char owned_name[] = "owned";

static void owned_submit(struct writer *writer, struct toystore_request request,
                         toystore_done_fn *done)
{
    const struct store_face *face = &writer->mount->face;
    if (request.type != TOYSTORE_LIST)
        request.key = (struct toystore_bytes){owned_name, sizeof owned_name - 1};
    face->submit(face->arg, &request, done, writer);
}

static void owned_on_result(void *arg, const struct toystore_result *result)
{
    struct writer *writer = arg;
    struct sim *sim = writer->mount->sim;
    for (size_t i = 0; i < result->version_count; i++) {
        const struct toystore_version *version = &result->versions[i];
        uint32_t uid = version->attributes.uid, gid = version->attributes.gid;
        if (version->kind == TOYSTORE_FILE &&
            (!slice_equal(slice_public(version->value), slice_of(&uid, sizeof uid)) ||
             (gid != 0 && gid != uid)))
            sim_fail(sim, "the file of owner %u has the wrong content, or the group %u", uid, gid);
    }
    rest(sim, writer);
}

static void owned_on_changed(void *arg, const struct fs_answer *answer)
{
    (void)answer;
    owned_submit(arg, (struct toystore_request){.type = TOYSTORE_GET}, owned_on_result);
}

static void owned_on_found(void *arg, const struct fs_answer *answer)
{
    struct writer *writer = arg;
    if (answer->error < 0)
        rest(writer->mount->sim, writer);
    else
        fs_setattr(writer->mount->fs, answer->node, 0,
                   &(struct stat){.st_gid = answer->attr.st_uid}, FS_SET_GID, user,
                   owned_on_changed, writer);
}

static void owned_on_listed(void *arg, const struct toystore_result *result)
{
    struct writer *writer = arg;
    (void)result; /* without the listing, the lookup reads the file */
    fs_lookup(writer->mount->fs, FS_ROOT, owned_name, user, owned_on_found, writer);
}

static void owned_begin(struct sim *sim, struct writer *writer)
{
    uint32_t uid = (uint32_t)between(sim, 1, UINT16_MAX);
    uint64_t dice = between(sim, 0, 7);
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .exclusive = true,
                                   .change = dice == 0 ? TOYSTORE_DELETE : TOYSTORE_SET,
                                   .kind = TOYSTORE_FILE,
                                   .attributes = {.mode = S_IFREG | 0644, .uid = uid},
                                   .value = {&uid, sizeof uid}};
    if (dice < 3)
        owned_submit(writer, put, owned_on_result);
    else
        owned_submit(writer, (struct toystore_request){.type = TOYSTORE_LIST}, owned_on_listed);
}

/* ---- the others look at the names first, as the kernel does ---- */

static void look_up(struct writer *writer);

static void looked_up(void *arg, const struct fs_answer *answer)
{
    struct writer *writer = arg;
    struct fs *fs = writer->mount->fs;
    bool writes = writer < &writer->mount->sim->movers->writers->workers[WRITERS];
    writer->nodes[writer->looked++] = answer->error < 0 ? 0 : answer->node;
    if (writes && answer->error == 0)
        fs_open(fs, answer->node, O_WRONLY | O_APPEND, user, opened, writer);
    else if (writes && answer->error == -ENOENT)
        fs_create(fs, FS_ROOT, name_of(writer->names[0]), 0644, O_WRONLY | O_APPEND, user, opened,
                  writer);
    else if (writes || writer->nodes[0] == 0 || writer->nodes[0] == writer->nodes[1])
        rest(writer->mount->sim, writer);
    else if (writer->looked < 2)
        look_up(writer);
    else
        move(writer);
}

static void look_up(struct writer *writer)
{
    fs_lookup(writer->mount->fs, FS_ROOT, name_of(writer->names[writer->looked]), user, looked_up,
              writer);
}

static void begin(struct sim *sim, struct sim_event *event)
{
    struct movers *movers = sim->movers;
    struct writer *writer = worker_of(sim, event);
    unsigned node = (unsigned)between(sim, 0, sim->node_count - 1);
    if (movers->stopped)
        return;
    if (!node_answers(&sim->nodes[node])) {
        rest(sim, writer);
        return;
    }
    if (movers->of_node[node] == NULL)
        movers->of_node[node] = mover_mount_new(sim, node);
    *writer = (struct writer){.mount = movers->of_node[node]};
    writer->mount->users++;
    writer->left = (unsigned)between(sim, 1, 12);
    writer->names[0] = (unsigned)between(sim, 0, FILES - 1);
    writer->names[1] = (writer->names[0] + (unsigned)between(sim, 1, FILES - 1)) % FILES;
    if (writer >= &movers->writers->workers[WRITERS + SHUFFLERS])
        owned_begin(sim, writer);
    else
        look_up(writer);
}

void writers_start(struct sim *sim)
{
    for (unsigned i = 0; i < WORKERS; i++)
        rest(sim, &sim->movers->writers->workers[i]);
}

const char *writers_busy(struct sim *sim)
{
    for (unsigned i = 0; i < WORKERS; i++)
        if (sim->movers->writers->workers[i].mount != NULL)
            return "who writes or moves a file does not end";
    return NULL;
}

/* ---- when all is quiet ---- */

void writers_listed(struct sim *sim, const char *name)
{
    struct writers *writers = sim->movers->writers;
    if (writers == NULL || strncmp(name, "log", 3) != 0 || strstr(name, ".conflict-") == NULL)
        return;
    assert(writers->sibling_count < SIBLING_FILES_MAX);
    snprintf(writers->siblings[writers->sibling_count++], SIBLING_NAME_SIZE, "%s", name);
}

static const char *now_read(const struct writers *writers)
{
    return writers->read < FILES ? name_of(writers->read)
                                 : writers->siblings[writers->read - FILES];
}

static void read_file(struct writers *writers);

static void check_line(struct sim *sim, const char *line)
{
    struct writers *writers = sim->movers->writers;
    unsigned number = (unsigned)strtoul(line, NULL, 10), file = writers->read + 1;
    if (line[0] < '0' || line[0] > '9' || number >= writers->line_count)
        sim_fail(sim, "%s has a line that nobody has written: %.20s", now_read(writers), line);
    if (writers->in_file[number] == file)
        sim_fail(sim, "%s has line %u twice", now_read(writers), number);
    writers->in_file[number] = file;
}

static void check_file(struct sim *sim)
{
    struct writers *writers = sim->movers->writers;
    buf_append(&writers->text, "", 1);
    char *rest_of = (char *)writers->text.blob->data, *line;
    while ((line = strsep(&rest_of, "\n")) != NULL)
        if (rest_of != NULL) /* behind the last newline there is nothing */
            check_line(sim, line);
        else if (*line)
            sim_fail(sim, "%s ends in the middle of a line", now_read(writers));
    buf_free(&writers->text);
}

static void next_file(void *arg, const struct fs_answer *answer)
{
    struct writers *writers = arg;
    (void)answer;
    writers->read++;
    read_file(writers);
}

static void read_on(void *arg, const struct fs_answer *answer)
{
    struct writers *writers = arg;
    struct fs *fs = writers->reader->fs;
    if (answer->error < 0)
        sim_fail(writers->reader->sim, "when all is quiet %s cannot be read: %s", now_read(writers),
                 strerror(-answer->error));
    size_t before = writers->text.size;
    for (size_t i = 0; i < answer->iov_count; i++)
        buf_append(&writers->text, answer->iov[i].iov_base, answer->iov[i].iov_len);
    if (writers->text.size > before) {
        fs_read(fs, writers->handle, writers->text.size, READ_SIZE, read_on, writers);
        return;
    }
    check_file(writers->reader->sim);
    fs_release(fs, writers->handle, next_file, writers);
}

static void open_to_read(void *arg, const struct fs_answer *answer)
{
    struct writers *writers = arg;
    writers->handle = answer->handle;
    if (answer->error < 0)
        read_on(arg, answer);
    else
        fs_read(writers->reader->fs, writers->handle, 0, READ_SIZE, read_on, writers);
}

static void found(void *arg, const struct fs_answer *answer)
{
    struct writers *writers = arg;
    if (answer->error == -ENOENT)
        next_file(writers, answer);
    else if (answer->error < 0)
        read_on(arg, answer);
    else
        fs_open(writers->reader->fs, answer->node, O_RDONLY, user, open_to_read, writers);
}

static void check_lines(const struct writers *writers)
{
    for (unsigned i = 0; i < writers->line_count; i++)
        if (writers->synced[i] && writers->in_file[i] == 0)
            sim_fail(writers->reader->sim, "line %u was synced, and is in no file", i);
}

static void read_file(struct writers *writers)
{
    if (writers->read < FILES + writers->sibling_count)
        fs_lookup(writers->reader->fs, FS_ROOT, now_read(writers), user, found, writers);
    else
        check_lines(writers);
}

const char *writers_unseen(struct sim *sim, struct mover_mount *mount)
{
    struct writers *writers = sim->movers->writers;
    if (writers->reader == NULL) {
        writers->reader = mount;
        read_file(writers);
    }
    return writers->read == FILES + writers->sibling_count ? NULL : "not every file was read";
}
