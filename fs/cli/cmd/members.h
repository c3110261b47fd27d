/* The output of `toystore members` without --json. */
#ifndef TOYSTORE_CLI_CMD_MEMBERS_H
#define TOYSTORE_CLI_CMD_MEMBERS_H

/* Prints the report "members": on a terminal for reading, and otherwise with every field. */
void members_print(const char *report);

#endif
