/* 'coolbeans dashboard': serves one page (page.html, page.css, page.js) and what that asks for.
 *
 * Owns:     an HTTP server on loopback, until the process is ended.
 * Threads:  one; requests are answered one after the other.
 * Errors:   at the start an exit status; later ones are shown on the page. */
#ifndef CB_CTL_DASHBOARD_DASHBOARD_H
#define CB_CTL_DASHBOARD_DASHBOARD_H

int ctl_dashboard_main(int argc, char **argv);

#endif
