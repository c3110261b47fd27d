/* memory_trim: returns the process's free heap memory to the system.
 *
 * By itself, malloc releases only the top of its heap, so one live object above the memory of a
 * burst keeps all of it resident. A trim releases every free page, however busy the process is. It
 * affects the whole process, so only toystore's own programs make it, and not the library. */
#ifndef TOYSTORE_SYSTEM_MEMORY_TRIM_H
#define TOYSTORE_SYSTEM_MEMORY_TRIM_H

/* Returns free heap pages to the system, if that is due. Call it about once a second, always from
 * the same thread, and not from the event loop. */
void memory_trim_if_due(void);

#endif
