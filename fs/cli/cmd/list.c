/* The command ls. It reads the whole directory before it prints anything: entries arrive in hash
 * order, and half a listing looks like a complete one. An entry whose attributes cannot be read is
 * printed without them, as by ls(1), and makes the command fail. */
#include "base/json.h"
#include "cli/cli.h"
#include "tree/paths.h"
#include "client/files/lookup.h"
#include "cli/columns.h"

#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

struct entry {
    char *name, *target; /* malloc()ed; `target` only of a symbolic link with -l */
    int error;           /* then only the kind in `attr` is known */
    struct stat attr;
};

struct listing {
    struct cli *cli;
    struct vfs *vfs;
    const char *path;
    struct vfs_node *directory;
    struct entry *entries;
    size_t count, capacity;
    uint64_t next;         /* the cookie of the next page; 0 at the end */
    struct entry *reading; /* the symbolic link whose target is being read */
    bool answered;
    struct lookup outcome;
};

/* ---- --json ---- */

static const char *kind_name(mode_t mode)
{
    return S_ISREG(mode)   ? "file"
           : S_ISDIR(mode) ? "directory"
           : S_ISLNK(mode) ? "symlink"
                           : "special";
}

static void print_json(const struct entry *entry, bool first)
{
    struct buf out = {0};
    struct json json = {.out = &out};
    json_open(&json, NULL, '{');
    json_bytes(&json, "name", slice_str(entry->name));
    json_text(&json, "kind", kind_name(entry->attr.st_mode));
    if (entry->error == 0) {
        json_u64(&json, "size", (uint64_t)entry->attr.st_size);
        json_format(&json, "mode", "%o", entry->attr.st_mode);
        json_seconds(&json, "mtime",
                     entry->attr.st_mtim.tv_sec * INT64_C(1000000000) +
                         entry->attr.st_mtim.tv_nsec);
    }
    json_close(&json, '}');
    printf("%s\n  %.*s", first ? "" : ",", (int)out.size, (const char *)buf_slice(&out).data);
    buf_free(&out);
}

static void print_name(const struct entry *entry)
{
    printf("%s%s%s%s\n", columns_listed_name(slice_str(entry->name)),
           S_ISDIR(entry->attr.st_mode) ? "/" : "", entry->target ? " -> " : "",
           entry->target ? columns_listed_name(slice_str(entry->target)) : "");
}

/* ---- -l ---- */

struct line {
    char mode[11], owner[33], group[33], size[24], time[40];
};

static void fill_mode(uint32_t mode, char ret[11])
{
    static const char types[] = "?pc?d?b?-?l?s???";
    ret[0] = types[(mode & S_IFMT) >> 12];
    for (unsigned i = 0; i < 9; i++)
        ret[1 + i] = "-rwxrwxrwx"[(mode & (0400u >> i)) != 0 ? i + 1 : 0];
    if (mode & S_ISUID)
        ret[3] = ret[3] == 'x' ? 's' : 'S';
    if (mode & S_ISGID)
        ret[6] = ret[6] == 'x' ? 's' : 'S';
    if (mode & S_ISVTX)
        ret[9] = ret[9] == 'x' ? 't' : 'T';
    ret[10] = 0;
}

/* Owners and times are shown with this machine's names and time zone. */
static void fill_line(const struct entry *entry, bool with_zone, struct line *ret)
{
    const struct stat *attr = &entry->attr;
    struct tm day;
    *ret = (struct line){"", "?", "?", "?", "?"};
    fill_mode(attr->st_mode, ret->mode);
    if (entry->error < 0) {
        memset(ret->mode + 1, '?', 9);
        return;
    }
    const struct passwd *owner = getpwuid(attr->st_uid);
    const struct group *group = getgrgid(attr->st_gid);
    snprintf(ret->owner, sizeof ret->owner, "%u", attr->st_uid);
    if (owner)
        snprintf(ret->owner, sizeof ret->owner, "%s", owner->pw_name);
    snprintf(ret->group, sizeof ret->group, "%u", attr->st_gid);
    if (group)
        snprintf(ret->group, sizeof ret->group, "%s", group->gr_name);
    columns_size((uint64_t)attr->st_size, ret->size);
    if (localtime_r(&attr->st_mtim.tv_sec, &day) == NULL ||
        strftime(ret->time, sizeof ret->time, with_zone ? "%Y-%m-%d %H:%M %z" : "%Y-%m-%d %H:%M",
                 &day) == 0)
        snprintf(ret->time, sizeof ret->time, "-");
}

static int widest(int wide, const char *text)
{
    int size = (int)columns_width(text);
    return size > wide ? size : wide;
}

static void print_long(const struct listing *listing)
{
    struct line line;
    int owner = 0, group = 0, size = 0;
    bool with_zone = isatty(STDOUT_FILENO) == 1; /* as an offset, which --at accepts */
    for (size_t i = 0; i < listing->count; i++) {
        fill_line(&listing->entries[i], with_zone, &line);
        owner = widest(owner, line.owner);
        group = widest(group, line.group);
        size = widest(size, line.size);
    }
    for (size_t i = 0; i < listing->count; i++) {
        fill_line(&listing->entries[i], with_zone, &line);
        printf("%s ", line.mode);
        columns_print(line.owner, (size_t)owner + 1);
        columns_print(line.group, (size_t)group + 1);
        printf("%*s %s ", size, line.size, line.time);
        print_name(&listing->entries[i]);
    }
}

/* Returns the exit status. */
static int print_all(const struct listing *listing)
{
    int status = EXIT_DONE;
    if (listing->cli->json) {
        printf("[");
        for (size_t i = 0; i < listing->count; i++)
            print_json(&listing->entries[i], i == 0);
        printf("%s]\n", listing->count == 0 ? "" : "\n");
    } else if (listing->cli->details) {
        print_long(listing);
    } else {
        for (size_t i = 0; i < listing->count; i++)
            print_name(&listing->entries[i]);
    }
    for (size_t i = 0; i < listing->count; i++) {
        const struct entry *entry = &listing->entries[i];
        if (entry->error == 0)
            continue;
        char *path = path_join(listing->path, entry->name);
        client_say("%s: cannot read its attributes: %s", quote_name(path),
                entry->error == -EIO ? "its record is corrupt or too few replicas answered; see "
                                       "toystore status"
                                     : strerror(-entry->error));
        free(path);
        status = EXIT_NO_QUORUM;
    }
    return status;
}

/* ---- reading ---- */

static void list_on_page(void *arg, const struct vfs_result *result)
{
    struct listing *listing = arg;
    listing->answered = true;
    lookup_take_error(&listing->outcome, result);
    if (result->error < 0)
        return;
    if (listing->directory == NULL) /* later pages must be of this one, even if it is renamed */
        listing->directory = vfs_node_ref(result->node);
    listing->next = result->next;
    if (listing->count + result->count > listing->capacity) {
        listing->capacity = 2 * (listing->count + result->count);
        listing->entries =
            base_realloc(listing->entries, listing->capacity * sizeof *listing->entries);
    }
    for (const struct vfs_entry *from = result->entries; from < result->entries + result->count;
         from++)
        listing->entries[listing->count++] = (struct entry){
            .name = base_string(slice_str(from->name)), .error = from->error, .attr = from->attr};
}

static void list_on_target(void *arg, const struct vfs_result *result)
{
    struct listing *listing = arg;
    listing->answered = true;
    if (result->error == 0)
        listing->reading->target = base_string(result->bytes);
    else if (result->error != -ENOENT && result->error != -EINVAL) /* replaced since the listing */
        lookup_take_error(&listing->outcome, result);
}

/* Waits for the call that was just started. True if the listing can go on. */
static bool list_wait(struct listing *listing)
{
    listing->answered = false;
    if (!remote_run(listing->cli->client.remote, &listing->answered))
        listing->outcome = (struct lookup){.error = -EPIPE, .exit_status = EXIT_NO_QUORUM};
    return listing->outcome.error == 0;
}

static bool list_read(struct listing *listing)
{
    const struct cli *cli = listing->cli;
    do {
        struct vfs_path path = {listing->directory, listing->directory ? "" : listing->path,
                                VFS_FOLLOW};
        vfs_list(listing->vfs, path, listing->next,
                 cli->details || cli->json ? VFS_LIST_STAT : VFS_LIST_NAMES, list_on_page, listing);
        if (!list_wait(listing))
            return false;
    } while (listing->next != 0);
    for (size_t i = 0; cli->details && i < listing->count; i++) {
        listing->reading = &listing->entries[i];
        if (listing->reading->error < 0 || !S_ISLNK(listing->reading->attr.st_mode))
            continue;
        vfs_readlink(listing->vfs, (struct vfs_path){listing->directory, listing->reading->name, 0},
                     list_on_target, listing);
        if (!list_wait(listing))
            return false;
    }
    return true;
}

static int by_name(const void *left, const void *right)
{
    const struct entry *a = left, *b = right;
    return strcmp(a->name, b->name);
}

int run_ls(struct cli *cli)
{
    struct listing listing = {
        .cli = cli, .vfs = lookup_vfs_open(&cli->client), .path = cli->argc > 1 ? cli->argv[1] : ""};
    bool complete = list_read(&listing);
    if (complete && listing.count > 0)
        qsort(listing.entries, listing.count, sizeof *listing.entries, by_name);
    int status = complete ? print_all(&listing) : lookup_fail(&cli->client, listing.path, &listing.outcome);
    if (listing.outcome.error != -EPIPE)
        lookup_vfs_close(&cli->client, listing.vfs);
    for (size_t i = 0; i < listing.count; i++) {
        free(listing.entries[i].name);
        free(listing.entries[i].target);
    }
    free(listing.entries);
    return status;
}
