/* health_warning_text: the text of a health warning, which is a problem and its remedy on one line.
 * Pure.
 *
 * The format string marks where the remedy begins, so no name in the arguments can move that
 * place. The line has no character that is unsafe on a terminal (base/name_quoting.h). */
#ifndef TOYSTORE_RULES_HEALTH_WARNING_TEXT_H
#define TOYSTORE_RULES_HEALTH_WARNING_TEXT_H

#include "base/base.h"

#include <stdarg.h>

/* In a format string, these separate the problem from the remedy. They print as "; " and ": ". */
#define REMEDY       ";\n"
#define REMEDY_COLON ":\n"
/* The remedy that replaces the advice of a forced removal while members have different
 * histories. */
#define HISTORY_ADVICE "remove no node, and first resolve the warning about the cluster's history"

enum {
    WARNING_LINE_SIZE = 1000, /* buffer size for one warning; it fits a line of the log */
    WARNING_OPERAND_MAX = 400,
    WARNING_PATH_SIZE = 200
};

struct warning_line {
    char text[WARNING_LINE_SIZE];
    /* Length of the problem part of `text`; any rest is a 2-byte separator and the remedy. */
    size_t problem_size;
};

/* Formats a health warning. If it is too long, shortens the problem and keeps the remedy whole. */
__attribute__((format(printf, 2, 3))) void warning_line_format(struct warning_line *ret,
                                                               const char *format, ...);
__attribute__((format(printf, 2, 0))) void warning_line_vformat(struct warning_line *ret,
                                                                const char *format, va_list args);
/* Splits a warning into its problem and its `remedy`, with which `line` ends. An earlier release
 * reports no remedy (NULL); the line is then split at the first "; " outside parentheses. */
void warning_line_parse(struct warning_line *ret, struct slice line, const char *remedy);
/* Returns the part of a health warning that says what to do; empty if there is none. */
const char *warning_line_remedy(const struct warning_line *line);

/* Quotes `path` like quote_name(), for a health warning. Cuts the middle out of a long path. */
const char *warning_path(const char *path);
/* Shell-quotes `path` like quote_shell_operand(), for a command that a health warning suggests.
 * Returns NULL if the result exceeds WARNING_OPERAND_MAX bytes; then omit the path. */
const char *warning_operand(const char *path);

#endif
