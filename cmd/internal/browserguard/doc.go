// Package browserguard keeps the pages of other sites from using Clew through a visitor's browser, which reaches
// ports that the site itself cannot: on localhost, behind a port forward, or in a private network. It is no
// authentication. A program can send any header, and passes under any host name.
//
// # Another origin
//
// Browsers mark the requests of another origin with Sec-Fetch-Site, but only if they go to HTTPS or to loopback.
// They send Origin everywhere, except with a GET or HEAD whose answer the page cannot read. Such requests are
// refused, apart from links and from the origins that a Share lists. The unmarked rest changes nothing, and headers
// of the response keep it out of frames and out of the page's process.
//
// # A rebound name
//
// A site can point its own name at Clew's address (DNS rebinding). Its page is then of the same origin, and only
// Host gives it away. So a browser must use a name that no other site controls, or one that Hosts lists. TLS needs
// no list, because the browser has checked the name against Clew's certificate.
//
// Programs must pass under all names, so the guard has to recognize a browser that tries to look like one of them.
// On plain HTTP it sends no Sec-Fetch headers, and a page can drop Referer and choose Accept and X-Forwarded-For.
// The Fetch standard leaves these signs:
//
//   - Every method but GET and HEAD has Origin. So exporters, which POST, are never in doubt.
//   - Chromium keeps its User-Agent. Firefox and Safari let a page replace it.
//   - Those two always send Accept-Language. A page can change or empty it, but not remove it.
//   - A page cannot set a header that begins with Sec-, nor change Connection: keep-alive.
//
// Few programs send Accept-Language, and they have a sign that a page cannot forge. Node's fetch sends
// Sec-Fetch-Mode without Sec-Fetch-Site. Deno, and Grafana's data source proxy, which passes on its user's
// headers, name themselves and send no Connection: keep-alive.
//
// A proxy hides signs: it may replace Host, and drops Connection. One that browsers can reach must therefore
// answer only to its own names.
package browserguard
