function a(t){const e=t.trim().toLowerCase().replace(/^0x/,"");return!/^[0-9a-f]{1,32}$/.test(e)||/^0+$/.test(e)?null:e.padStart(32,"0")}const r=t=>/^[0-9a-f]{16}$/i.test(t);export{r as i,a as p};
