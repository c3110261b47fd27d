/* text_file: reads text files as editors save them: in UTF-8 or UTF-16, with or without a
 * byte-order mark, and with LF, CRLF or CR line endings. */
#ifndef TOYSTORE_BASE_TEXT_FILE_H
#define TOYSTORE_BASE_TEXT_FILE_H

#include "base/base.h"

enum { TEXT_SIZE_MAX = 1 << 20 };

/* Reads a file as UTF-8 with LF line endings; the caller frees *ret_text. On failure, returns a
 * negative errno and a message in `error`. */
int text_read(const char *path, char **ret_text, char *error, size_t error_size);
/* Converts `bytes` to UTF-8 with LF line endings, like text_read() for a file. The caller frees
 * *ret_text. Returns -EILSEQ and a message in `error` for invalid text. */
int text_convert(struct slice bytes, char **ret_text, char *error, size_t error_size);
/* Returns `path` as an absolute path, which stays valid after a chdir. The caller frees it. */
char *text_path(const char *path);
/* A file's state at the last check; all zero before the first check. */
struct text_stamp {
    uint64_t device, inode, size;
    int64_t changed_ns;
};
/* Returns true if the file was replaced or modified since `seen`, and updates `seen`. A missing
 * file counts as unchanged. */
bool text_changed(const char *path, struct text_stamp *seen);
/* Removes the next line from *rest and returns it trimmed, or returns NULL at the end. */
char *text_line(char **rest);
/* Extracts a value in place: the text between quotes, or the text before a comment. A '#' starts a
 * comment only at the beginning or after whitespace. */
char *text_value(char *word);
/* Returns the size of the character at `at` if it is invisible but no ASCII white space, or else 0.
 * Such characters come from web pages and editors: no-break and zero-width spaces, byte-order marks
 * and Ctrl-Z. */
size_t text_invisible_size(const char *at);
/* Removes white space and invisible characters from both ends, in place. */
char *text_trim_invisible(char *text);
bool text_has_invisible(const char *text);

#endif
