# One pod on Azure, with a connection string.
mode: single
storage: {azure: {secretName: container}}
