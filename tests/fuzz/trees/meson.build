foreach name : ['cleanup_notes', 'trash_list']
  fuzz_programs += {name: executable('fuzz_' + name, 'fuzz_' + name + '.c',
    link_with: [fs_lib, rules_lib, wire_lib, base_lib], dependencies: fuzz_driver)}
endforeach
