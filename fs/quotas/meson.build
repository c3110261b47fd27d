# Part of fs_lib. The paths are relative to fs/.
fs_names += [
  'quotas/quotas.c',
  'quotas/tree_moves.c',
]
