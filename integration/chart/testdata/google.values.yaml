# One pod on Google Cloud, with the key of a service account.
mode: single
storage: {gcs: {secretName: bucket}}
