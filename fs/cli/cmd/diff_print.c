/* Prints the lines of `toystore diff`. Both formats keep every byte of every name. */
#include "cli/cmd/diff_list.h"

#include <jansson.h>
#include <stdlib.h>

static const char *const kind_names[] = {[DIFF_REMOVED] = "removed",
                                         [DIFF_MISSING] = "missing",
                                         [DIFF_RENAMED] = "renamed",
                                         [DIFF_ADDED] = "added",
                                         [DIFF_CHANGED] = "changed"};
static const char *const aspect_names[DIFF_ASPECT_COUNT] = {
    [DIFF_CONTENTS] = "contents", [DIFF_MODE] = "mode",   [DIFF_OWNER] = "owner",
    [DIFF_GROUP] = "group",       [DIFF_MTIME] = "mtime", [DIFF_XATTRS] = "xattrs"};

static bool is_utf8(const char *text)
{
    json_t *string = json_string(text);
    json_decref(string);
    return string != NULL;
}

/* Returns `path` with the escapes of C for control characters, quotes and backslashes, and for all
 * bytes beyond ASCII unless it is UTF-8 without C1 control characters. The caller frees it. */
static char *escape(const char *path)
{
    const uint8_t *bytes = (const uint8_t *)path;
    bool is_text = is_utf8(path);
    for (size_t i = 0; is_text && bytes[i] != '\0'; i++)
        is_text = bytes[i] != 0xc2 || bytes[i + 1] >= 0xa0;
    char *escaped = base_alloc(4 * strlen(path) + 1);
    char *end = escaped;
    for (; *bytes != '\0'; bytes++) {
        if (*bytes == '\n' || *bytes == '\t')
            end = stpcpy(end, *bytes == '\n' ? "\\n" : "\\t");
        else if (*bytes == '"' || *bytes == '\\')
            end = stpcpy(end, *bytes == '"' ? "\\\"" : "\\\\");
        else if (*bytes < ' ' || *bytes == 0x7f || (*bytes > 0x7f && !is_text))
            end += snprintf(end, sizeof "\\377", "\\%03o", *bytes);
        else
            *end++ = (char)*bytes;
    }
    return escaped;
}

static void print_path(const char *path, uint32_t mode)
{
    char *escaped = escape(path);
    const char *quote = strpbrk(escaped, " \\") != NULL ? "\"" : "";
    printf("%s%s%s%s", quote, escaped, S_ISDIR(mode) ? "/" : "", quote);
    free(escaped);
}

void diff_print_text(const struct diff_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        const struct diff_line *line = &list->lines[i];
        printf("%-7s  ", kind_names[line->kind]);
        if (line->from != NULL) {
            print_path(line->from, line->mode);
            fputs(" -> ", stdout);
        }
        print_path(line->path, line->mode);
        unsigned printed = 0;
        for (size_t aspect = 0; aspect < DIFF_ASPECT_COUNT; aspect++)
            if (line->differs[aspect])
                printf("%s%s", printed++ == 0 ? " (" : ", ", aspect_names[aspect]);
        puts(printed > 0 ? ")" : "");
    }
}

/* A JSON string cannot hold a path that is not UTF-8. Such a path is escaped, and `hex_key` has its
 * bytes. */
static void set_path(json_t *object, const char *key, const char *hex_key, const char *path)
{
    if (is_utf8(path)) {
        json_object_set_new(object, key, json_string(path));
        return;
    }
    char *escaped = escape(path);
    char *hex = base_alloc(2 * strlen(path) + 1);
    for (size_t i = 0; path[i] != '\0'; i++)
        snprintf(hex + 2 * i, sizeof "ff", "%02x", (uint8_t)path[i]);
    json_object_set_new(object, key, json_string(escaped));
    json_object_set_new(object, hex_key, json_string(hex));
    free(escaped);
    free(hex);
}

static const char *file_kind_name(uint32_t mode)
{
    if (S_ISREG(mode))
        return "file";
    if (S_ISDIR(mode))
        return "directory";
    return S_ISLNK(mode) ? "symlink" : "special";
}

void diff_print_json(const struct diff_list *list)
{
    putchar('[');
    for (size_t i = 0; i < list->count; i++) {
        const struct diff_line *line = &list->lines[i];
        json_t *object = json_pack("{ss}", "change", kind_names[line->kind]);
        json_t *aspects = json_array();
        set_path(object, "path", "path_hex", line->path);
        if (line->from != NULL)
            set_path(object, "from", "from_hex", line->from);
        json_object_set_new(object, "kind", json_string(file_kind_name(line->mode)));
        for (size_t aspect = 0; aspect < DIFF_ASPECT_COUNT; aspect++)
            if (line->differs[aspect])
                json_array_append_new(aspects, json_string(aspect_names[aspect]));
        json_object_set_new(object, "differs", aspects);
        fputs(i == 0 ? "\n  " : ",\n  ", stdout);
        json_dumpf(object, stdout, 0);
        json_decref(object);
    }
    puts(list->count == 0 ? "]" : "\n]");
}
