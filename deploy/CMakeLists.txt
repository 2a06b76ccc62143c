# What `cmake --install` lays down. The units run the binaries from where they are installed.
install(TARGETS coolbeans-node coolbeans-proxy coolbeans RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})

# systemd looks in lib/, also where libraries go to lib/<triplet>.
set(CB_UNIT_DIR lib/systemd/system CACHE STRING "Where the systemd units go, below the prefix")
set(CB_SYSUSERS_DIR lib/sysusers.d CACHE STRING "Where the sysusers.d file goes, below the prefix")
# Not below the prefix: the administrator's files, and what StateDirectory= means.
set(CB_CONFIG_DIR /etc/coolbeans)
set(CB_STATE_DIR /var/lib/coolbeans)

# Configured here for the tests, and once more by `cmake --install`, whose --prefix decides where the programs are.
set(CB_UNITS_SOURCE ${CMAKE_CURRENT_SOURCE_DIR}/systemd)
set(CB_UNITS_TARGET ${CMAKE_CURRENT_BINARY_DIR})
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS systemd/hardening.conf)
include(systemd/configure.cmake)

set(CB_UNITS_TARGET ${CMAKE_CURRENT_BINARY_DIR}/installed)
foreach(name IN ITEMS CMAKE_INSTALL_BINDIR CMAKE_INSTALL_DOCDIR CB_CONFIG_DIR CB_STATE_DIR CB_UNITS_SOURCE CB_UNITS_TARGET)
  install(CODE "set(${name} [[${${name}}]])" COMPONENT units)
endforeach()
install(SCRIPT systemd/configure.cmake COMPONENT units)
install(FILES ${CB_UNITS_TARGET}/coolbeans-node.service ${CB_UNITS_TARGET}/coolbeans-proxy.service
  ${CB_UNITS_TARGET}/coolbeans-dashboard.service
  DESTINATION ${CB_UNIT_DIR} COMPONENT units)
install(FILES ${CB_UNITS_TARGET}/coolbeans.sysusers DESTINATION ${CB_SYSUSERS_DIR} RENAME coolbeans.conf COMPONENT units)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/proto DESTINATION ${CMAKE_INSTALL_DATADIR}/coolbeans)

install(CODE "set(CB_SOURCE_DIR [[${CMAKE_SOURCE_DIR}]])
  set(CB_DOCS_TARGET [[${CMAKE_INSTALL_DOCDIR}]])
  cmake_path(ABSOLUTE_PATH CB_DOCS_TARGET BASE_DIRECTORY \"\${CMAKE_INSTALL_PREFIX}/\")" COMPONENT docs)
install(SCRIPT install_docs.cmake COMPONENT docs)
install(FILES ${CMAKE_SOURCE_DIR}/LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT docs)
