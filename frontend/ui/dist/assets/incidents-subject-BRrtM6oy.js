import{g as a}from"./index-DS5_y4sT.js";const t=(e,o)=>a("api/clew/breakdown",e,o);export{t as g};
