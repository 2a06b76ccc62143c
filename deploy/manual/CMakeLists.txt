# Manual pages and completions, written at build time by a program that has the options of the others in it.
if(CB_SANITIZE OR CB_FUZZ OR CB_COVERAGE)
  return() # such builds are never installed
endif()

cb_program(coolbeans-manual SOURCES manual.c LINK ctl_commands nd_node px_proxy)
target_compile_definitions(coolbeans-manual PRIVATE CB_VERSION="${PROJECT_VERSION}")
set_target_properties(coolbeans-manual PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})

set(pages coolbeans.1 coolbeans-node.8 coolbeans-proxy.8)
set(completions coolbeans.bash _coolbeans)
set(sections configuration.man coolbeans.man coolbeans-node.man coolbeans-proxy.man)
add_custom_command(OUTPUT ${pages} ${completions}
  COMMAND coolbeans-manual ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_CURRENT_BINARY_DIR}
  DEPENDS coolbeans-manual ${sections})
add_custom_target(manual ALL DEPENDS ${pages} ${completions})

set(CB_ZSH_DIR share/zsh/site-functions CACHE STRING "Where zsh looks for completions, below the prefix")
foreach(page IN LISTS pages)
  string(REGEX MATCH "[0-9]$" section ${page})
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${page} DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section})
endforeach()
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/coolbeans.bash
  DESTINATION share/bash-completion/completions RENAME coolbeans)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/_coolbeans DESTINATION ${CB_ZSH_DIR})

if(CB_TESTS)
  add_test(NAME manual_has_the_options COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check.sh
    ${CMAKE_BINARY_DIR}/bin ${CMAKE_CURRENT_BINARY_DIR})
  set_tests_properties(manual_has_the_options PROPERTIES LABELS unit TIMEOUT 60)
endif()
