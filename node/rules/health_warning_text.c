/* Formats and parses the text of health warnings; see health_warning_text.h. */
#include "rules/health_warning_text.h"

#include "base/name_quoting.h"
#include "base/utf8.h"

#include <stdio.h>
#include <stdlib.h>

#define ELLIPSIS "..."

enum { SEPARATOR_SIZE = 2, PROBLEM_SIZE_MIN = 200 };

/* Copies `text` to `out`, or its beginning and an ellipsis. Returns the size, at most `size_max`.
 */
static size_t copy_shortened(char *out, const char *text, size_t size_max)
{
    size_t size = strlen(text);
    bool is_cut = size > size_max;
    if (is_cut)
        size = utf8_round_down(slice_of(text, size), size_max - strlen(ELLIPSIS));
    return (size_t)snprintf(out, size_max + 1, "%.*s%s", (int)size, text, is_cut ? ELLIPSIS : "");
}

static void split_at(struct warning_line *ret, struct slice line, size_t problem_size)
{
    size_t head = problem_size + SEPARATOR_SIZE, room = WARNING_LINE_SIZE - 1;
    const char *problem = quote_text_bytes(slice_of(line.data, problem_size));
    if (head >= line.size) {
        ret->problem_size = copy_shortened(ret->text, problem, room);
        return;
    }
    const char *remedy = quote_text_bytes(slice_of(line.data + head, line.size - head));
    room -= SEPARATOR_SIZE;
    size_t used = copy_shortened(ret->text, problem,
                                 room - min_size(strlen(remedy), room - PROBLEM_SIZE_MIN));
    ret->problem_size = used;
    ret->text[used] = line.data[problem_size] == ':' ? ':' : ';';
    ret->text[used + 1] = ' ';
    copy_shortened(ret->text + used + SEPARATOR_SIZE, remedy, room - used);
}

__attribute__((format(printf, 1, 0))) static size_t measure(const char *format, va_list args)
{
    va_list copy;
    va_copy(copy, args);
    int size = vsnprintf(NULL, 0, format, copy);
    va_end(copy);
    assert(size >= 0);
    return (size_t)size;
}

void warning_line_vformat(struct warning_line *ret, const char *format, va_list args)
{
    const char *mark = strchr(format, '\n');
    char *problem_format =
        base_string(slice_of(format, mark != NULL ? (size_t)(mark - 1 - format) : strlen(format)));
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral" /* it is the beginning of a checked format */
    size_t problem_size = measure(problem_format, args), size = measure(format, args);
#pragma GCC diagnostic pop
    char *line = base_alloc(size + 1);
    vsnprintf(line, size + 1, format, args);
    split_at(ret, slice_of(line, size), problem_size);
    free(line);
    free(problem_format);
}

void warning_line_format(struct warning_line *ret, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    warning_line_vformat(ret, format, args);
    va_end(args);
}

static size_t guess_problem_size(struct slice line)
{
    size_t depth = 0;
    for (size_t at = 0; at + 1 < line.size; at++) {
        depth += line.data[at] == '(';
        depth -= line.data[at] == ')' && depth > 0;
        if (depth == 0 && line.data[at] == ';' && line.data[at + 1] == ' ')
            return at;
    }
    return line.size;
}

void warning_line_parse(struct warning_line *ret, struct slice line, const char *remedy)
{
    size_t tail = remedy != NULL ? strlen(remedy) + SEPARATOR_SIZE : SIZE_MAX;
    if (tail == SEPARATOR_SIZE)
        split_at(ret, line, line.size);
    else
        split_at(ret, line, tail <= line.size ? line.size - tail : guess_problem_size(line));
}

const char *warning_line_remedy(const struct warning_line *line)
{
    const char *end = line->text + line->problem_size;
    return *end != '\0' ? end + SEPARATOR_SIZE : end;
}

const char *warning_path(const char *path)
{
    char shortened[WARNING_PATH_SIZE];
    size_t size = strlen(path), half = WARNING_PATH_SIZE / 2;
    if (size < WARNING_PATH_SIZE)
        return quote_name(path);
    const char *tail = path + utf8_round_up(slice_of(path, size), size - (half - 1));
    size_t used = copy_shortened(shortened, path, half);
    snprintf(shortened + used, sizeof shortened - used, "%s", tail);
    return quote_name(shortened);
}

const char *warning_operand(const char *path)
{
    const char *word = quote_shell_operand(slice_str(path));
    return strlen(word) <= WARNING_OPERAND_MAX ? word : NULL;
}
