/* 'coolbeans dashboard': serves one page (page.html, page.css, page.js) and what that asks for.
 *
 * Whoever can use the page can read and delete every job. So the server listens on loopback only;
 * a random token in the path keeps out the machine's other users; and the headers Host and Origin
 * keep out other pages in the same browser.
 * Owns:     the HTTP server, until the process is ended.
 * Threads:  one; requests are answered one after the other.
 * Errors:   at the start an exit status; later ones are shown on the page. */
#ifndef CB_CTL_DASHBOARD_DASHBOARD_H
#define CB_CTL_DASHBOARD_DASHBOARD_H

int ctl_dashboard_main(int argc, char **argv);

#endif
