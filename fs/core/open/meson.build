# Part of fs_lib. The paths are relative to fs/.
fs_names += ['core/open/open_file_announcer.c', 'core/open/cluster_open_files.c', 'core/open/open_file_list_scan.c']
