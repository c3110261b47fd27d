/* conflicts: the workload for late batches (protocol/delegations.md#late-batches). In each round a
 * mount with -o delegate makes a tree, is cut off, and goes on changing the tree. A visitor then
 * changes the same names, or removes or renames their directories, and the holder comes back.
 *
 * Both append numbered lines to files. When all is quiet, every acknowledged line that the visitor
 * has not read and then deleted is in a reachable file. The visitor's lines, and those of a
 * successful fsync, are not in a conflict file. */
#include "core/delegate/directory_delegation.h"
#include "fs/core/inodes/inode.h"
#include "sim/blocking.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

enum { LINES_MAX = 1000, LINES_PER_ROUND = 20, PATH_SIZE = 200 };

struct line {
    bool is_acknowledged, is_deleted, keeps_name;
    bool is_found, is_found_by_name; /* at the end; by name: not in a conflict file */
};

struct conflicts_workload {
    struct line lines[LINES_MAX];
    unsigned line_count, rounds;
};

/* A holder or a visitor, in one round. */
struct party {
    struct sim *sim;
    struct mover_mount *mount;
    const char *top;
};

/* The paths at and below a directory; a directory comes before its entries. */
struct tree_listing {
    struct {
        char path[PATH_SIZE];
        bool is_directory;
    } entries[LINES_MAX];
    size_t count, listed;
    uint64_t offset;
    void *call; /* for blocking_done() */
};

static const struct fs_caller user = {.uid = 1000, .gid = 1000, .pid = 8};

static struct conflicts_workload *workload_of(const struct sim *sim)
{
    return sim->movers->state;
}

static bool chance(struct sim *sim, unsigned percent)
{
    return movers_between(sim, 0, 99) < percent;
}

static bool is_conflict_file(const char *path)
{
    const char *slash = strrchr(path, '/');
    return strstr(slash != NULL ? slash : path, ".conflict-") != NULL;
}

/* ---- calls by path; `name` is below the top directory ---- */

/* Returns the path, which is valid until the next call. */
static const char *path_of(const struct party *party, const char *name)
{
    static char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s%s%s", party->top, name[0] != '\0' ? "/" : "", name);
    return path;
}

/* Returns the error of the call that was just made. */
static int party_wait(const struct party *party, const char *what, const char *path)
{
    int error = blocking_wait(party->sim)->error;
    trace_say(party->sim, &party->sim->nodes[party->mount->node], "conflicts: %s %s: %d", what,
              path, error);
    return party->mount->dead ? -EIO : error;
}

/* Looks up the path's directory and then its last name, as the kernel does. Returns that name, or
 * NULL without the directory. *ret_node is 0 if the name was not found. */
static const char *resolve(const struct party *party, const char *path, uint64_t *ret_parent,
                           uint64_t *ret_node)
{
    char directory[PATH_SIZE];
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
    snprintf(directory, sizeof directory, "%.*s", (int)(name - path), path);
    const struct fs_answer *answer = blocking_lookup(party->mount, directory);
    if (answer->error < 0)
        return NULL;
    *ret_parent = answer->node;
    fs_lookup(party->mount->fs, *ret_parent, name, user, blocking_done, blocking_begin(party->sim));
    answer = blocking_wait(party->sim);
    *ret_node = answer->error == 0 ? answer->node : 0;
    return name;
}

enum name_change { MAKE_DIRECTORY, REMOVE_DIRECTORY, MAKE_FILE, REMOVE_FILE, CHANGE_MODE, RENAME };

static int change_name(const struct party *party, enum name_change change, const char *path)
{
    static const char *const words[] = {"mkdir", "rmdir", "mknod", "unlink", "chmod", "rename"};
    struct fs *fs = party->mount->fs;
    uint64_t parent, node;
    char renamed[PATH_SIZE];
    const char *name = resolve(party, path, &parent, &node);
    if (name == NULL || (node == 0) != (change == MAKE_DIRECTORY || change == MAKE_FILE))
        return -EINVAL;
    snprintf(renamed, sizeof renamed, "renamed%llu", (unsigned long long)party->sim->now_us);
    void *call = blocking_begin(party->sim);
    if (change == MAKE_DIRECTORY)
        fs_mkdir(fs, parent, name, 0755, user, blocking_done, call);
    else if (change == REMOVE_DIRECTORY)
        fs_rmdir(fs, parent, name, blocking_done, call);
    else if (change == MAKE_FILE)
        fs_mknod(fs, parent, name, S_IFREG | 0644, 0, user, blocking_done, call);
    else if (change == REMOVE_FILE)
        fs_unlink(fs, parent, name, blocking_done, call);
    else if (change == CHANGE_MODE)
        fs_setattr(fs, node, 0, &(struct stat){.st_mode = 0750}, FS_SET_MODE, user, blocking_done,
                   call);
    else
        fs_rename(fs, parent, name, parent, renamed, 0, blocking_done, call);
    return party_wait(party, words[change], path);
}

/* Opens or creates a file for appending. Returns its handle, or 0. */
static uint64_t open_file(const struct party *party, const char *path)
{
    uint64_t parent, node;
    const char *name = resolve(party, path, &parent, &node);
    if (name == NULL)
        return 0;
    void *call = blocking_begin(party->sim);
    if (node != 0)
        fs_open(party->mount->fs, node, O_WRONLY | O_APPEND, user, blocking_done, call);
    else
        fs_create(party->mount->fs, parent, name, 0644, O_WRONLY | O_APPEND, user, blocking_done,
                  call);
    const struct fs_answer *answer = blocking_wait(party->sim);
    return answer->error == 0 ? answer->handle : 0;
}

static void close_file(const struct party *party, uint64_t handle)
{
    if (handle == 0)
        return;
    fs_release(party->mount->fs, handle, blocking_done, blocking_begin(party->sim));
    blocking_wait(party->sim);
}

/* Appends a new line and flushes it. Returns the line if that has succeeded, or else NULL. */
static struct line *add_line(const struct party *party, uint64_t handle)
{
    struct conflicts_workload *workload = workload_of(party->sim);
    char text[16];
    if (handle == 0)
        return NULL;
    struct line *line = &workload->lines[workload->line_count];
    snprintf(text, sizeof text, "%u\n", workload->line_count++);
    fs_write(party->mount->fs, handle, 0, slice_str(text), O_WRONLY | O_APPEND, user, blocking_done,
             blocking_begin(party->sim));
    text[strlen(text) - 1] = '\0';
    if (party_wait(party, "write of line", text) < 0)
        return NULL;
    fs_flush(party->mount->fs, handle, blocking_done, blocking_begin(party->sim));
    return party_wait(party, "flush of line", text) == 0 ? line : NULL;
}

static struct line *append(const struct party *party, const char *name)
{
    trace_say(party->sim, NULL, "conflicts: appends to %s", path_of(party, name));
    uint64_t handle = open_file(party, path_of(party, name));
    struct line *line = add_line(party, handle);
    close_file(party, handle);
    return line;
}

static bool listing_add(void *arg, const char *name, const struct fs_entry *entry, uint64_t next)
{
    struct tree_listing *listing = arg;
    char parent[PATH_SIZE];
    listing->offset = next;
    if (name[0] == '.')
        return true;
    memcpy(parent, listing->entries[listing->listed].path, sizeof parent);
    assert(listing->count < ARRAY_COUNT(listing->entries));
    int size = snprintf(listing->entries[listing->count].path, PATH_SIZE, "%s%s%s", parent,
                        parent[0] != '\0' ? "/" : "", name);
    assert(size < PATH_SIZE);
    listing->entries[listing->count++].is_directory = S_ISDIR(entry->attr.st_mode);
    return true;
}

static void listing_on_page(void *arg, const struct fs_answer *answer)
{
    blocking_done(((struct tree_listing *)arg)->call, answer);
}

static int list_directory(const struct party *party, struct tree_listing *listing)
{
    struct fs *fs = party->mount->fs;
    const struct fs_answer *answer =
        blocking_lookup(party->mount, listing->entries[listing->listed].path);
    if (answer->error < 0)
        return answer->error;
    fs_opendir(fs, answer->node, user, blocking_done, blocking_begin(party->sim));
    answer = blocking_wait(party->sim);
    if (answer->error < 0)
        return answer->error;
    uint64_t handle = answer->handle, offset;
    listing->offset = 0;
    do {
        offset = listing->offset;
        listing->call = blocking_begin(party->sim);
        fs_readdir(fs, handle, offset, 0, listing_add, listing_on_page, listing);
        answer = blocking_wait(party->sim);
    } while (answer->error == 0 && listing->offset != offset);
    fs_releasedir(fs, handle);
    return answer->error;
}

/* Returns the tree at `path`, which is valid until the next call, or NULL after an error. */
static const struct tree_listing *list_tree(const struct party *party, const char *path)
{
    static struct tree_listing listing;
    listing.count = 1;
    listing.entries[0].is_directory = true;
    snprintf(listing.entries[0].path, PATH_SIZE, "%s", path);
    for (listing.listed = 0; listing.listed < listing.count; listing.listed++)
        if (listing.entries[listing.listed].is_directory && list_directory(party, &listing) < 0)
            return NULL;
    return &listing;
}

/* Reads a file, and calls `each` for its lines. Returns 0 or an error. */
static int read_lines(const struct party *party, const char *path,
                      void (*each)(struct line *line, const char *path))
{
    struct conflicts_workload *workload = workload_of(party->sim);
    struct buf text = {0};
    int error = blocking_read(party->mount, path, &text);
    buf_append(&text, "", 1);
    for (char *at = (char *)text.blob->data, *end; *at != '\0'; at = end + 1) {
        unsigned long number = strtoul(at, &end, 10);
        if (end == at || *end != '\n' || number >= workload->line_count)
            sim_fail(party->sim, "%s has a line that nobody has written", path);
        each(&workload->lines[number], path);
    }
    buf_free(&text);
    return error;
}

/* ---- the visitor ---- */

static void mark_deleted(struct line *line, const char *path)
{
    (void)path;
    line->is_deleted = true;
}

/* Deletes only a version whose lines it has read. */
static void delete_file(const struct party *visitor, const char *path)
{
    uint64_t parent, node;
    const char *name = resolve(visitor, path, &parent, &node);
    if (name == NULL || node == 0)
        return;
    const struct seen *seen = &inode_get(visitor->mount->fs, node)->seen;
    struct toystore_op version = op_none(&seen->record_op) ? seen->op : seen->record_op;
    if (read_lines(visitor, path, mark_deleted) < 0)
        return;
    fs_unlink_version(visitor->mount->fs, parent, name, &version, blocking_done,
                      blocking_begin(visitor->sim));
    party_wait(visitor, "unlink", path);
}

static void delete_tree(const struct party *visitor, const char *name)
{
    const struct tree_listing *listing = list_tree(visitor, path_of(visitor, name));
    for (size_t i = listing != NULL ? listing->count : 0; i-- > 0;)
        if (listing->entries[i].is_directory)
            change_name(visitor, REMOVE_DIRECTORY, listing->entries[i].path);
        else
            delete_file(visitor, listing->entries[i].path);
}

static void visit(const struct party *visitor)
{
    static const char *const files[] = {"open", "shared", "a/doomed", "a/b/late"};
    static const char *const directories[] = {"a/b", "a", ""};
    struct sim *sim = visitor->sim;
    for (size_t i = 0; i < ARRAY_COUNT(files); i++) {
        struct line *line = chance(sim, 50) ? append(visitor, files[i]) : NULL;
        if (line != NULL)
            line->is_acknowledged = line->keeps_name = true;
    }
    if (chance(sim, 30))
        change_name(visitor, MAKE_DIRECTORY, path_of(visitor, "new"));
    if (chance(sim, 25))
        change_name(visitor, RENAME, path_of(visitor, directories[movers_between(sim, 0, 1)]));
    if (chance(sim, 40))
        return;
    const char *directory = directories[movers_between(sim, 0, ARRAY_COUNT(directories) - 1)];
    delete_tree(visitor, directory);
    if (chance(sim, 30))
        change_name(visitor, MAKE_DIRECTORY, path_of(visitor, directory));
}

/* ---- the holder ---- */

static void set_cut_off(struct sim *sim, unsigned node, bool is_cut_off)
{
    trace_say(sim, &sim->nodes[node], is_cut_off ? "is cut off" : "is connected again");
    for (unsigned other = 0; other < sim->node_count; other++) {
        net_block(sim, node, other, is_cut_off && other != node);
        net_block(sim, other, node, is_cut_off && other != node);
    }
}

static bool make_tree(const struct party *holder)
{
    return change_name(holder, MAKE_DIRECTORY, path_of(holder, "")) == 0 &&
           change_name(holder, MAKE_DIRECTORY, path_of(holder, "a")) == 0 &&
           change_name(holder, MAKE_DIRECTORY, path_of(holder, "a/b")) == 0 &&
           append(holder, "shared") != NULL && append(holder, "a/doomed") != NULL;
}

/* Returns the number of lines that it has added to `ret_lines`; some may be NULL. */
static size_t change_tree(const struct party *holder, struct line **ret_lines)
{
    static const char *const files[] = {"shared", "a/late", "a/b/late", "new/late"};
    struct sim *sim = holder->sim;
    size_t count = 0;
    if (chance(sim, 50))
        change_name(holder, MAKE_DIRECTORY, path_of(holder, "new"));
    if (chance(sim, 50))
        change_name(holder, REMOVE_FILE, path_of(holder, "a/doomed"));
    if (chance(sim, 30))
        change_name(holder, CHANGE_MODE, path_of(holder, "a"));
    for (size_t i = 0; i < ARRAY_COUNT(files); i++)
        if (chance(sim, 60))
            ret_lines[count++] = append(holder, files[i]);
    return count;
}

/* The holder must warn of a conflict file in its tree. Its user then renames that file. */
static void resolve_conflicts(const struct party *holder)
{
    struct sim *sim = holder->sim;
    const struct tree_listing *listing = list_tree(holder, holder->top);
    char warning[400];
    for (size_t i = listing != NULL ? listing->count : 0; i-- > 0 && !holder->mount->dead;) {
        const char *path = listing->entries[i].path;
        if (!is_conflict_file(path) || listing->entries[i].is_directory)
            continue;
        if (!delegate_describe_conflicts(sim->nodes[holder->mount->node].core, warning,
                                         sizeof warning))
            sim_fail(sim, "the holder does not warn of %s", path);
        if (chance(sim, 80))
            change_name(holder, RENAME, path);
    }
}

static void run_round(const struct party *holder, const struct party *visitor)
{
    struct sim *sim = holder->sim;
    struct line *lines[LINES_PER_ROUND];
    char marker[PATH_SIZE];
    if (!make_tree(holder))
        return;
    sim_loop_until(sim, sim->now_us + movers_between(sim, 0, 500 * MS));
    set_cut_off(sim, holder->mount->node, true);
    uint64_t handle = open_file(holder, path_of(holder, "open"));
    struct line *first = lines[0] = add_line(holder, handle);
    size_t count = 1 + change_tree(holder, lines + 1);
    sim_loop_until(sim, sim->now_us + movers_between(sim, 0, 3 * SECOND));
    visit(visitor);
    set_cut_off(sim, holder->mount->node, false);
    if (first != NULL && !first->is_deleted) { /* the open file continues at its conflict file */
        lines[count++] = add_line(holder, handle);
        fs_fsync(holder->mount->fs, handle, blocking_done, blocking_begin(sim));
        first->keeps_name = party_wait(holder, "fsync", "open") == 0;
    }
    close_file(holder, handle);
    /* A change outside the tree follows the backlog, which a killed holder would lose. */
    snprintf(marker, sizeof marker, "%s.done", holder->top);
    if (change_name(holder, MAKE_FILE, marker) < 0)
        return;
    for (size_t i = 0; i < count; i++)
        if (lines[i] != NULL)
            lines[i]->is_acknowledged = true;
    if (first == NULL || !first->keeps_name)
        resolve_conflicts(holder);
}

static void conflicts_run(struct sim *sim)
{
    struct conflicts_workload *workload = workload_of(sim);
    char top[16];
    struct party holder = {sim, movers_use_any_mount(sim), top};
    struct party visitor = {sim, movers_use_any_mount(sim), top};
    snprintf(top, sizeof top, "tree%u", workload->rounds++);
    if (holder.mount != NULL && visitor.mount != NULL && holder.mount != visitor.mount &&
        workload->line_count + LINES_PER_ROUND <= LINES_MAX)
        run_round(&holder, &visitor);
    if (holder.mount != NULL)
        holder.mount->users--;
    if (visitor.mount != NULL)
        visitor.mount->users--;
}

/* ---- when all is quiet ---- */

static void mark_found(struct line *line, const char *path)
{
    line->is_found = true;
    line->is_found_by_name = line->is_found_by_name || !is_conflict_file(path);
}

static void conflicts_verify(struct sim *sim, struct mover_mount *mount)
{
    const struct conflicts_workload *workload = workload_of(sim);
    const struct party reader = {sim, mount, ""};
    const struct tree_listing *listing = list_tree(&reader, "");
    if (listing == NULL)
        sim_fail(sim, "when all is quiet a directory cannot be listed");
    for (size_t i = 0; i < listing->count; i++) {
        const char *path = listing->entries[i].path;
        bool is_ours = strncmp(path, "tree", 4) == 0 && !listing->entries[i].is_directory;
        if (is_ours && read_lines(&reader, path, mark_found) < 0)
            sim_fail(sim, "when all is quiet %s cannot be read", path);
    }
    for (unsigned i = 0; i < workload->line_count; i++) {
        const struct line *line = &workload->lines[i];
        if (!line->is_acknowledged || line->is_deleted)
            continue;
        if (!line->is_found)
            sim_fail(sim, "line %u was acknowledged, and is in no reachable file", i);
        if (line->keeps_name && !line->is_found_by_name)
            sim_fail(sim, "line %u has won its name, and is only in a conflict file", i);
    }
}

void conflicts_workload_new(struct sim *sim)
{
    static const struct mover_workload workload = {
        .run = conflicts_run, .verify = conflicts_verify, .free = free};
    sim->movers->workload = &workload;
    sim->movers->state = base_alloc(sizeof(struct conflicts_workload));
    sim->movers->delegates = sim->movers->is_strict = true;
}
