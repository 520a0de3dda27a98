import{C as r,t,g}from"./index-CmAUb32R.js";const m=(e,a,s)=>r("api/clew/services",{...t(e),...a&&g(a)},s);export{m as g};
