/* columns: the names, the sizes and the padding in the listings and tables of toystore(1). */
#ifndef TOYSTORE_CLI_COLUMNS_H
#define TOYSTORE_CLI_COLUMNS_H

#include "base/base.h"

/* Returns `name` as it is printed in a listing that scripts may parse, such as that of ls. On a
 * terminal this is quote_name_bytes(). Elsewhere a name stays as it is, also with quotes or in
 * Latin-1, unless it has a control character or could be taken for a quoted name. The result is a
 * temporary string (name_quoting.h). */
const char *columns_listed_name(struct slice name);
/* Returns the path `directory`/`name`, quoted for a listing like columns_listed_name(). If both are
 * empty, returns "/". */
const char *columns_listed_path(const char *directory, struct slice name);

/* Returns true if sizes are printed with units: on a terminal, or after columns_force_units(). */
bool columns_have_units(void);
void columns_force_units(void);
/* Formats a size into `ret`, as "448.1 MiB" if columns_have_units(), or else as "469909504".
 * Returns `ret`. */
enum { COLUMNS_SIZE_TEXT_SIZE = 24 };
const char *columns_size(uint64_t bytes, char ret[COLUMNS_SIZE_TEXT_SIZE]);

/* Returns how many columns of a terminal the quoted `text` takes, whatever the locale. */
size_t columns_width(const char *text);
/* Returns the longest suffix of `text` that has whole characters and fits in `width` columns. */
const char *columns_tail(const char *text, size_t width);
/* Prints `text`, and then spaces up to `width` columns. */
void columns_print(const char *text, size_t width);

#endif
