foreach name : ['disk_label', 'disk_serial', 'pack_header', 'body_index']
  fuzz_programs += {name: executable('fuzz_' + name, 'fuzz_' + name + '.c',
    link_with: io_lib, dependencies: [fuzz_driver, uv])}
endforeach
