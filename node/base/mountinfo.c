/* The mount table. The longest mount point above a path is not always its mount, because a later
 * mount on a shorter path hides it. So the search descends the tree of mounts, as the kernel does.
 */
#include "base/mountinfo.h"

#include <stdlib.h>

/* Decodes in place the three-digit octal escapes that the kernel writes for blanks and backslashes.
 * Returns `text`. */
static char *unescape(char *text)
{
    char *to = text;
    for (const char *from = text; *from != '\0'; to++) {
        if (from[0] == '\\' && strspn(from + 1, "01234567") >= 3) {
            *to = (char)((from[1] - '0') << 6 | (from[2] - '0') << 3 | (from[3] - '0'));
            from += 4;
        } else {
            *to = *from++;
        }
    }
    *to = '\0';
    return text;
}

static bool parse_line(char *line, struct mount_entry *ret)
{
    char *fields[6], *field;
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++)
        if ((fields[i] = strsep(&line, " ")) == NULL)
            return false;
    do /* any number of optional fields */
        field = strsep(&line, " ");
    while (field != NULL && strcmp(field, "-") != 0);
    const char *colon = strchr(fields[2], ':');
    *ret = (struct mount_entry){.id = fields[0],
                                .parent_id = fields[1],
                                .device = fields[2],
                                .minor = colon ? (unsigned)strtoul(colon + 1, NULL, 10) : 0,
                                .root = unescape(fields[3]),
                                .point = unescape(fields[4]),
                                .options = fields[5],
                                .type = strsep(&line, " ")};
    ret->source = line != NULL ? unescape(strsep(&line, " ")) : "";
    ret->superblock_options = line != NULL ? line : "";
    return ret->type != NULL && ret->point[0] == '/';
}

void mountinfo_read(FILE *file, mount_entry_fn *each, void *arg)
{
    char *line = NULL;
    size_t capacity = 0;
    if (file == NULL)
        return;
    while (getline(&line, &capacity, file) > 0) {
        struct mount_entry mount;
        line[strcspn(line, "\n")] = '\0';
        if (parse_line(line, &mount))
            each(arg, &mount);
    }
    free(line);
    fclose(file);
}

bool mount_table_parse(struct slice text, struct mount_table *ret)
{
    size_t lines = 1;
    for (size_t i = 0; i < text.size; i++)
        lines += text.data[i] == '\n';
    *ret = (struct mount_table){.text = base_string(text),
                                .entries = base_alloc(lines * sizeof *ret->entries)};
    for (char *rest = ret->text, *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (line[0] != '\0' && !parse_line(line, &ret->entries[ret->count++])) {
            mount_table_free(ret);
            return false;
        }
    }
    return true;
}

void mount_table_free(struct mount_table *table)
{
    free(table->text);
    free(table->entries);
    *table = (struct mount_table){0};
}

static size_t point_size(const struct mount_entry *mount)
{
    return strcmp(mount->point, "/") == 0 ? 0 : strlen(mount->point);
}

static bool covers(const struct mount_entry *mount, const char *path)
{
    size_t size = point_size(mount);
    return strncmp(path, mount->point, size) == 0 && (path[size] == '/' || path[size] == '\0');
}

static bool is_child(const struct mount_table *table, const struct mount_entry *mount,
                     const struct mount_entry *parent)
{
    if (parent != NULL)
        return mount != parent && strcmp(mount->parent_id, parent->id) == 0;
    for (size_t i = 0; i < table->count; i++) /* a top mount has no parent in the table */
        if (is_child(table, mount, &table->entries[i]))
            return false;
    return true;
}

const struct mount_entry *mount_table_find(const struct mount_table *table, const char *path)
{
    const struct mount_entry *current = NULL;
    for (size_t depth = 0; depth < table->count; depth++) {
        const struct mount_entry *next = NULL; /* the first child that the path reaches */
        for (size_t i = 0; i < table->count; i++) {
            const struct mount_entry *mount = &table->entries[i];
            if (covers(mount, path) && is_child(table, mount, current) &&
                (next == NULL || point_size(mount) <= point_size(next)))
                next = mount;
        }
        if (next == NULL)
            break;
        current = next;
    }
    return current;
}

const char *mount_entry_rest(const struct mount_entry *mount, const char *path)
{
    assert(covers(mount, path));
    return path + point_size(mount);
}

bool mount_entry_is_toystore(const struct mount_entry *mount)
{
    return mount != NULL && strcmp(mount->type, "fuse.toystore") == 0;
}
