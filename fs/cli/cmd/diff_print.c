/* Prints the lines of `toystore diff`. Both formats keep every byte of every name. */
#include "cli/cmd/diff_list.h"
#include "cli/json_file_names.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

static const char *const kind_names[] = {[DIFF_REMOVED] = "removed",
                                         [DIFF_MISSING] = "missing",
                                         [DIFF_RENAMED] = "renamed",
                                         [DIFF_ADDED] = "added",
                                         [DIFF_CHANGED] = "changed"};
static const char *const aspect_names[DIFF_ASPECT_COUNT] = {
    [DIFF_CONTENTS] = "contents", [DIFF_MODE] = "mode",   [DIFF_OWNER] = "owner",
    [DIFF_GROUP] = "group",       [DIFF_MTIME] = "mtime", [DIFF_XATTRS] = "xattrs"};

static void print_path(const char *path, uint32_t mode)
{
    const char *escaped = quote_escaped(slice_str(path));
    const char *quote = strpbrk(escaped, " \\") != NULL ? "\"" : "";
    printf("%s%s%s%s", quote, escaped, S_ISDIR(mode) ? "/" : "", quote);
}

void diff_print_text(struct diff_list *list)
{
    for (struct diff_line line; diff_list_next(list, &line);) {
        printf("%-7s  ", kind_names[line.kind]);
        if (line.from != NULL) {
            print_path(line.from, line.mode);
            fputs(" -> ", stdout);
        }
        print_path(line.path, line.mode);
        unsigned printed = 0;
        for (size_t aspect = 0; aspect < DIFF_ASPECT_COUNT; aspect++)
            if (line.differs[aspect])
                printf("%s%s", printed++ == 0 ? " (" : ", ", aspect_names[aspect]);
        puts(printed > 0 ? ")" : "");
    }
}

static const char *file_kind_name(uint32_t mode)
{
    if (S_ISREG(mode))
        return "file";
    if (S_ISDIR(mode))
        return "directory";
    return S_ISLNK(mode) ? "symlink" : "special";
}

void diff_print_json(struct diff_list *list)
{
    bool is_empty = true;
    putchar('[');
    for (struct diff_line line; diff_list_next(list, &line); is_empty = false) {
        json_t *object = json_pack("{ss}", "change", kind_names[line.kind]);
        json_t *aspects = json_array();
        json_names_set(object, "path", slice_str(line.path));
        if (line.from != NULL)
            json_names_set(object, "from", slice_str(line.from));
        json_object_set_new(object, "kind", json_string(file_kind_name(line.mode)));
        for (size_t aspect = 0; aspect < DIFF_ASPECT_COUNT; aspect++)
            if (line.differs[aspect])
                json_array_append_new(aspects, json_string(aspect_names[aspect]));
        json_object_set_new(object, "differs", aspects);
        char *text = json_dumps(object, 0);
        printf("%s\n  %s", is_empty ? "" : ",", quote_json(text));
        free(text);
        json_decref(object);
    }
    puts(is_empty ? "]" : "\n]");
}
