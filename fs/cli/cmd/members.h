/* The output of `toystore members`. */
#ifndef TOYSTORE_CLI_CMD_MEMBERS_H
#define TOYSTORE_CLI_CMD_MEMBERS_H

struct remote;

/* Replaces the report "members" in *report, which is malloc()ed, by one in which each member also
 * has "full_percent" and "fullest". They are null for a client, and for a node that does not answer
 * or is too old. */
void members_add_usage(struct remote *remote, char **report);
/* Prints the report "members": on a terminal for reading, and otherwise with every field. */
void members_print(const char *report);

#endif
