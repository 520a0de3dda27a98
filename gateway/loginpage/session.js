// Tells the web app's other tabs to check their session (frontend/ui/src/state/session.ts).
(function () {
  var loggedOut = 'loggedOut' in document.documentElement.dataset;
  try {
    // These are recent queries, chosen namespaces, and the last search in Jaeger's UI.
    var traces = /^(clew\.history |clew\.namespaces |lastSearch$)/;
    Object.keys(localStorage).forEach(function (key) {
      if (loggedOut && traces.test(key)) localStorage.removeItem(key);
    });
  } catch (e) {
    // Storage is forbidden, so it holds nothing.
  }
  new BroadcastChannel('clew.session').postMessage(loggedOut ? 'logout' : 'login');
})();
