# Walking, comparing, copying and removing trees. Part of fs_lib. The paths are relative to fs/.
fs_names += [
  'tree/clone.c',
  'tree/clone_entry.c',
  'tree/copy.c',
  'tree/directory_settings.c',
  'tree/journal.c',
  'tree/paths.c',
  'tree/reap.c',
  'tree/trash_claim.c',
  'tree/trash_job.c',
  'tree/trash_keeper.c',
  'tree/trash_list.c',
  'tree/walker.c',
  'tree/walker_pages.c',
]
